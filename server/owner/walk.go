package owner

import (
	"bytes"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// Place is the progress of a walk over all values. The zero Place is the start.
type Place struct {
	bucket int
	in     memory.Place
}

// Walk calls f for the next few values in open shards that plain commands would see, under the lock
// of their bucket. It does not mark them as read. more is false after the last step.
//
// A key that plain commands see from the first step to the last is shown exactly once, and no key
// is shown twice (memory.Place has the reason). A key that is stored, hidden or removed meanwhile
// is judged when the walk reaches it. An error wraps ErrUnavailable, and ends the walk.
func (w *Owner) Walk(at Place, now int64, f func(key []byte, it *lease.Item)) (next Place, more bool, err error) {
	b := &w.buckets[at.bucket]
	b.mu.Lock()
	defer b.mu.Unlock()
	if now >= b.mu.until {
		return at, false, b.notServedError(now)
	}
	w.advanceBucket(b, now)
	var shown lease.Item
	at.in, more = b.mu.part.Walk(at.in, now, func(key []byte, it memory.Item) {
		s := w.shardOf(shard.Hash(key))
		shown = fromMemory(&it)
		if s.open && s.table.Sight(now, key, &shown) == lease.Seen {
			f(key, &shown)
		}
	})
	if !more {
		at = Place{bucket: at.bucket + 1}
		more = at.bucket < len(w.buckets)
	}
	return at, more, nil
}

// Sample calls f for some thousand values in memory, with the bytes of the keys and values that each stands for. It has the
// rules of Walk, whose order is that of the hashes.
func (w *Owner) Sample(f func(key []byte, bytes float64)) {
	w.sample(func(key []byte, size int, times float64) { f(key, float64(size)*times) })
}

func (w *Owner) sample(f func(key []byte, size int, times float64)) {
	const valuesPerNode, stepsPerNode = 16 << 10, 4 << 10
	now := w.checkedClock()
	for i := range w.buckets {
		sizes, at, share := make(map[string]int), Place{bucket: i}, 1.0
		for step := 0; at.bucket == i && len(sizes) < valuesPerNode/len(w.buckets) && step < stepsPerNode/len(w.buckets); step++ {
			var err error
			if at, _, err = w.Walk(at, now, func(key []byte, it *lease.Item) { sizes[string(key)] = len(key) + len(it.Value) }); err != nil {
				return
			}
		}
		if b := &w.buckets[i]; at.bucket == i {
			b.mu.Lock()
			share = b.mu.part.Progress(at.in)
			b.mu.Unlock()
		}
		for key, size := range sizes {
			f([]byte(key), size, 1/share)
		}
	}
}

// sweepValues looks at the next few values of a partition, and removes the void ones.
func sweepValues(p *memory.Partition, from memory.Place, now int64, void func(key []byte, it memory.Item) bool) (next memory.Place, more bool) {
	var keys [][]byte
	next, more = p.Walk(from, now, func(key []byte, it memory.Item) {
		if void(key, it) {
			keys = append(keys, bytes.Clone(key))
		}
	})
	for _, key := range keys {
		p.Delete(shard.Hash(key), key)
	}
	return next, more
}

// Look finds out for a watcher how long the value is that plain commands would see now, in bytes,
// or why they would see none. It changes nothing, but expires what is due.
func (w *Owner) Look(now int64, hash uint64, key []byte) (Found, int, error) {
	s, err := w.lock(now, hash)
	if err != nil {
		return Absent, 0, err
	}
	defer w.unlock(s)
	if it, ok := s.lookDurable(now, key); ok {
		return Present, len(it.Value), nil
	}
	s.table.Advance(now)
	it, ok, expired := s.store.part.Look(hash, key, now)
	if !ok {
		return Absent, 0, nil
	}
	s.item = fromMemory(&it)
	switch sight := s.table.Sight(now, key, &s.item); {
	case sight == lease.Hidden:
		return Absent, 0, nil
	case expired:
		return Expired, 0, nil
	case sight == lease.Gone:
		return Flushed, 0, nil
	}
	return Present, len(it.Value), nil
}

// Found is the result of Look.
type Found uint8

const (
	Absent  Found = iota // no value, or a hidden one
	Present              // a value that plain commands see
	Expired              // an expired value that no command has met since
	Flushed              // a value that a flush or a tag voided, and that no command has met since
)
