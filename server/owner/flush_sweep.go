package owner

import (
	"sync"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// flushSweep frees the memory of values that a flush, or the end of a tenure, has voided. The store does not know that they
// are void, and would evict new values in favour of those that were once read.
//
// One goroutine walks the buckets that need it, as a chore. The lock is taken after a bucket's.
type flushSweep struct {
	sync.Mutex
	due     []*bucket
	running bool
}

// leastSwept is the size of a partition's values from which a walk over its index is worth while.
const leastSwept = 16 << 10

// followFloor frees the values of an open shard if it was flushed since the last call. The bucket is locked.
func (w *Owner) followFloor(s *localShard) {
	if floor := s.table.Floor(); floor != s.knownFloor {
		s.knownFloor = floor
		s.store.rows.Clear() // only to spare their reads
		w.sweepSoon(s.bucket)
	}
}

// sweepSoon asks for a walk over a bucket, which is locked.
func (w *Owner) sweepSoon(b *bucket) {
	if b.mu.sweepDue || b.mu.part.Live() < leastSwept {
		return
	}
	b.mu.sweepDue = true
	w.flushed.Lock()
	defer w.flushed.Unlock()
	w.flushed.due = append(w.flushed.due, b)
	if !w.flushed.running {
		w.flushed.running = true
		go func() {
			var work chore
			for b := w.flushed.next(); b != nil; b = w.flushed.next() {
				w.sweepFlushed(b, &work)
			}
		}()
	}
}

// next returns the next bucket to sweep. After nil the goroutine must end.
func (f *flushSweep) next() (b *bucket) {
	f.Lock()
	defer f.Unlock()
	if f.running = len(f.due) > 0; f.running {
		b, f.due = f.due[0], f.due[1:]
	}
	return b
}

// sweepFlushed removes the values of a bucket that are below their shard's floor. It ends at Stop, because Save needs
// a store that does not change.
func (w *Owner) sweepFlushed(b *bucket, work *chore) {
	now := w.clock()
	void := func(key []byte, it memory.Item) bool {
		s, version := w.shardOf(shard.Hash(key)), lease.Token(it.Version)
		if s.open && s.table.Flushed(key, version) {
			w.counts.flushed.Add(1)
		}
		return version < s.floorOf(key)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.sweepDue = false
	for at, more := (memory.Place{}), true; more && !b.mu.stopped; work.pause(b) {
		at, more = sweepValues(b.mu.part, at, now, void)
	}
}
