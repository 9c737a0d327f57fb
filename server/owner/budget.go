package owner

import (
	"time"

	"github.com/leasecache/leasecache/internal/storage/memory"
)

// Resize changes the memory budget of the cache, in bytes; see memory.Cache.Resize. Its
// errors are those of memory.Cache.Resize, or wrap ErrUnavailable.
func (w *Owner) Resize(bytes int64) error { return w.cache.Resize(bytes, w.withPartition) }

// weigh tells the store how many shards of a bucket have values on this node, so that the bucket's fair share of the
// memory follows them. Call it when a shard has opened or closed, or kept has changed. The bucket is locked.
func (w *Owner) weigh(s *localShard) {
	counts := s.open || s.moving || s.kept.epoch != 0
	if counts == s.weighed {
		return
	}
	b := s.bucket
	s.weighed = counts
	if counts {
		b.mu.weight++
	} else {
		b.mu.weight--
	}
	b.mu.part.SetWeight(b.mu.weight)
	if w.cache.Stats().Stored > 0 { // a node that starts has nothing to balance
		w.balanceSoon()
	}
}

// balance moves memory to the buckets that have less than their shards are due. While shards arrive, what
// it evicts is lost because of them, as in Receive.
func (w *Owner) balance(work *chore) {
	last := w.lastBatch.Load()
	arrived := w.balancedBatch.Swap(last) != last || last != 0 && w.clock()-last < int64(time.Second)
	// After an error the node is stopping, or has some more memory than it should.
	_ = w.cache.Balance(func(bucket int, f func(*memory.Partition)) error {
		var evicted uint64
		err := w.withPartition(bucket, func(p *memory.Partition) {
			before := p.Evictions()
			f(p)
			evicted = p.Evictions() - before
			if w.tier == nil && (arrived || w.lastBatch.Load() != last) {
				w.lose(NoRoom, int(evicted))
			}
		})
		work.yield()
		for waits := 0; evicted > 0 && waits < 100 && w.tier.Busy(); waits++ { // a busy tier would drop the next ones
			time.Sleep(time.Millisecond)
		}
		return err
	})
}

// Idle returns how long the next candidates for eviction have not been used, in
// nanoseconds. It is the longest time of all partitions.
func (w *Owner) Idle(now int64) (longest int64, err error) {
	for i := range w.buckets {
		if err := w.withPartition(i, func(p *memory.Partition) { longest = max(longest, p.Idle(now)) }); err != nil {
			return 0, err
		}
	}
	return longest, nil
}

// withPartition calls f with a partition, under the lock of its bucket.
func (w *Owner) withPartition(bucket int, f func(*memory.Partition)) error {
	b := &w.buckets[bucket]
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.stopped {
		return ErrStopping
	}
	f(b.mu.part)
	return nil
}
