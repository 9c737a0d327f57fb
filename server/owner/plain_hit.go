package owner

import (
	"unsafe"

	"github.com/leasecache/leasecache/internal/prefetch"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// ValueViewer receives a value under the bucket's lock. It must not keep any part of it.
type ValueViewer interface {
	ViewValue(flags uint32, value []byte)
}

// PlainHit is the short way for most reads. If no rule concerns the key, and its value is in memory, has no tags and is neither
// stale nor Marked, Get would return that value: PlainHit shows it to v, and returns true. Otherwise it has done
// nothing, and Get must decide.
func (w *Owner) PlainHit(now int64, hash uint64, key []byte, v ValueViewer) bool {
	s := w.shardOf(hash)
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	value, flags, ok := s.plainValue(now, hash, key, 0)
	if ok {
		v.ViewValue(flags, value)
	}
	return ok
}

// PlainLeaseHit is PlainHit in the place of Lease, which also obeys the history, refuses durable keys, and asks for the
// next epoch if tokens run out.
func (w *Owner) PlainLeaseHit(now int64, hash uint64, key []byte, sign uint64, v ValueViewer) bool {
	s := w.shardOf(hash)
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if s.isDurable(key) || s.tokens.Left() < w.refillAt {
		return false
	}
	value, flags, ok := s.leasedValue(now, hash, key, sign)
	if ok {
		v.ViewValue(flags, value)
	}
	return ok
}

// leasedValue is plainValue for a reader with leases.
func (s *localShard) leasedValue(now int64, hash uint64, key []byte, sign uint64) (value []byte, flags uint32, ok bool) {
	least, plain := s.table.PlainLease(now, sign)
	if !plain {
		return nil, 0, false
	}
	return s.plainValue(now, hash, key, least)
}

// plainValue decides a plain hit on a value whose version is not below least. The bucket is locked.
func (s *localShard) plainValue(now int64, hash uint64, key []byte, least lease.Token) (value []byte, flags uint32, ok bool) {
	since, plain := s.table.Plain(now, key)
	if !plain || s.checkGate(now) != nil {
		return nil, 0, false
	}
	return s.bucket.mu.part.GetPlain(hash, key, now, uint64(max(since, least)))
}

// HitViewer is a ValueViewer for several keys. It returns false if it has no room for another value.
type HitViewer interface {
	ViewHit(key []byte, flags uint32, value []byte) (more bool)
}

// PlainHits prefetches 1 to PrefetchKeys keys, and then calls PlainHit for each until a key is not a plain hit. It returns
// the number of hits.
func (w *Owner) PlainHits(now int64, keys [][]byte, v HitViewer) (hits int) {
	return w.plainHits(now, keys, false, 0, v)
}

// PlainLeaseHits is PlainHits for a reader with leases.
func (w *Owner) PlainLeaseHits(now int64, keys [][]byte, sign uint64, v HitViewer) (hits int) {
	return w.plainHits(now, keys, true, sign, v)
}

func (w *Owner) plainHits(now int64, keys [][]byte, withLeases bool, sign uint64, v HitViewer) (hits int) {
	var hashes [PrefetchKeys]uint64
	var shards [PrefetchKeys]*localShard
	for i, key := range keys {
		hashes[i] = shard.Hash(key)
		shards[i] = w.shardOf(hashes[i])
	}
	// Even few items have their entries on many pages, because an index has a minimum size.
	for i, s := range shards[:len(keys)] {
		prefetch.Line(unsafe.Pointer(s.table))
		s.prefetchIndex(hashes[i])
	}
	if !w.fitsProcessorCache(shards[0].bucket) {
		prefetchRecords(shards[:len(keys)], hashes[:])
	}
	for more := true; more && hits < len(keys); hits++ {
		s, key := shards[hits], keys[hits]
		s.bucket.mu.Lock()
		var value []byte
		var flags uint32
		var ok bool
		if withLeases {
			value, flags, ok = s.leasedValue(now, hashes[hits], key, sign)
		} else {
			value, flags, ok = s.plainValue(now, hashes[hits], key, 0)
		}
		more = ok && v.ViewHit(key, flags, value)
		s.bucket.mu.Unlock()
		if !ok {
			break
		}
	}
	return hits
}
