package owner

import (
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// followFloor frees the values of an open shard if it was flushed since the last call, and recalls its copies if needed. The
// bucket is locked.
func (w *Owner) followFloor(s *localShard) {
	w.updateVouching(s)
	if floor := s.table.Floor(); floor != s.knownFloor {
		s.knownFloor = floor
		s.store.rows.Clear() // only to spare their reads
		w.sweepSoon(s.bucket)
	}
}

// sweepFlushed removes the values of a bucket that a flush, or the end of a tenure, has voided. The store does not know that they
// are void, and would evict new values in favour of those that were once read. It ends at Stop, because Save needs
// a store that does not change.
func (w *Owner) sweepFlushed(b *bucket, work *chore) {
	now := w.clock()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.sweepDue = false
	for sweep := new(Sweep); !b.mu.stopped && w.sweepSome(b, sweep, now); {
		work.pause(b)
	}
}

// Sweep is the progress of a removal of flushed values. The zero Sweep is the start.
type Sweep struct {
	at       Place
	begun    bool   // in the bucket
	voidings uint64 // of the bucket, at that moment
}

// SweepFlushed removes the next few flushed values, for a caller that wants to count the others. It returns false when none is left.
func (w *Owner) SweepFlushed(sweep *Sweep, now int64) (more bool) {
	b := &w.buckets[sweep.at.bucket]
	b.mu.Lock()
	defer b.mu.Unlock()
	if now < b.mu.until && !sweep.begun {
		w.advanceBucket(b, now) // a delayed flush may be due
	}
	if b.mu.stopped || !w.sweepSome(b, sweep, now) {
		*sweep = Sweep{at: Place{bucket: sweep.at.bucket + 1}}
	}
	return sweep.at.bucket < len(w.buckets)
}

// sweepSome removes some flushed values from a locked bucket, and reports whether more steps are needed.
func (w *Owner) sweepSome(b *bucket, sweep *Sweep, now int64) (more bool) {
	if !sweep.begun {
		sweep.begun, sweep.voidings = true, b.mu.voidings
	}
	if b.mu.swept >= sweep.voidings {
		return false
	}
	sweep.at.in, more = sweepValues(b.mu.part, sweep.at.in, now, func(key []byte, it memory.Item) bool {
		s, version := w.shardOf(shard.Hash(key)), lease.Token(it.Version)
		if s.open && s.table.Flushed(key, version) {
			w.counts.flushed.Add(1)
		}
		return version < s.floorOf(key)
	})
	if !more {
		b.mu.swept = sweep.voidings
	}
	return more
}
