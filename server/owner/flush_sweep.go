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
