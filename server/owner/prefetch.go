package owner

import (
	"unsafe"

	"github.com/leasecache/leasecache/internal/prefetch"
	"github.com/leasecache/leasecache/shard"
)

// PrefetchKeys is the maximum number of keys for Prefetch.
const PrefetchKeys = 16

// Prefetch loads into the processor's cache what commands on some keys, PrefetchKeys at most, will
// read. It only saves time, so it does not wait for a bucket that is locked.
func (w *Owner) Prefetch(keys [][]byte) {
	var hashes [PrefetchKeys]uint64
	var shards [PrefetchKeys]*localShard
	for i, key := range keys {
		hashes[i] = shard.Hash(key)
		shards[i] = w.shardOf(hashes[i])
		prefetch.Line(unsafe.Pointer(shards[i]))
	}
	for i := range keys {
		prefetch.Line(unsafe.Pointer(shards[i].table))
	}
	if len(keys) == 0 || w.fitsProcessorCache(shards[0].bucket) {
		return
	}
	for i, s := range shards[:len(keys)] {
		prefetch.Line(unsafe.Pointer(s.tokens))
		s.prefetchIndex(hashes[i])
	}
	prefetchRecords(shards[:len(keys)], hashes[:])
}

// prefetchIndex loads the index entry of a key into the processor's cache. It needs no lock, because a bucket keeps its partition.
func (s *localShard) prefetchIndex(hash uint64) { s.bucket.mu.part.PrefetchIndex(hash) }

func prefetchRecords(shards []*localShard, hashes []uint64) {
	for i, s := range shards {
		if b := s.bucket; b.mu.TryLock() {
			b.mu.part.PrefetchRecord(hashes[i])
			b.mu.Unlock()
		}
	}
}

// processorCache is the number of bytes of items up to which a prefetch costs more than it saves.
const processorCache = 2 << 20

// fitsProcessorCache estimates the size of all items from one bucket.
func (w *Owner) fitsProcessorCache(b *bucket) bool {
	if !b.mu.TryLock() {
		return false
	}
	defer b.mu.Unlock()
	return b.mu.part.Live()*len(w.buckets) < processorCache
}
