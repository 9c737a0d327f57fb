package owner

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/shard"
)

// The disk tier. The rules see only memory: a command that needs a value on disk is not executed until a
// Fetch has brought it back.
//
// INVARIANT: a row that the index names has the key's current value. An entry is made when that value is evicted, and
// removed by every change of the key (store.changed), both under the bucket's lock.

// ErrOnDisk means that nothing was done, because the value is on disk. Fetch the key, and repeat the command.
var ErrOnDisk = errors.New("the value is on disk")

// lockValue locks the shard of a key whose value a command needs. It returns ErrOnDisk, without the lock, if only the disk tier has it.
func (w *Owner) lockValue(now int64, hash uint64, key []byte) (*localShard, error) {
	s, err := w.lockKey(now, hash, key)
	// A hit in memory does not look at the shard's rows, not even at their number, which is rarely in the processor's cache.
	if err == nil && w.tier != nil && !s.store.part.Has(hash, key) {
		if _, ok := s.store.rows.Find(hash); ok {
			s.bucket.mu.Unlock()
			return nil, ErrOnDisk
		}
	}
	return s, err
}

// demote offers an item that is being evicted to the tier. Its bucket is locked.
func (w *Owner) demote(key []byte, it memory.Item) {
	hash := shard.Hash(key)
	s := w.shardOf(hash)
	if r, ok := w.export(s, key, &it); ok {
		var head [256]byte
		s.store.rows.Admit(hash, r.Fetched, r.appendHead(head[:0], w.origin), r.Value)
	}
}

// Fetch brings the values of some keys from disk: Add them, Read, and Promote each one just before its command. One
// goroutine at a time may use it.
type Fetch struct {
	w       *Owner
	room    int
	hashes  []uint64
	numbers []uint64
	rows    [][]byte
}

// NewFetch returns a Fetch for values of about so many bytes together; nil without a tier.
func (w *Owner) NewFetch(bytes int) *Fetch {
	if w.tier == nil {
		return nil
	}
	const mostKeys = 256
	return &Fetch{w: w, room: min(w.tier.RowsIn(bytes), mostKeys)}
}

// Add adds a key if its value is on disk only. It reports whether there is room for another one.
func (f *Fetch) Add(now int64, key []byte) (more bool) {
	hash := shard.Hash(key)
	if s, err := f.w.lock(now, hash); err == nil {
		if number, ok := s.store.onDisk(hash, key); ok && !slices.Contains(f.hashes, hash) {
			f.hashes, f.numbers = append(f.hashes, hash), append(f.numbers, number)
		}
		s.bucket.mu.Unlock()
	}
	return len(f.hashes) < f.room
}

// Len returns the number of keys that were added and not promoted.
func (f *Fetch) Len() int { return len(f.hashes) }

// Read waits for the disk, at most for limit. A value that does not come in time is lost.
func (f *Fetch) Read(limit time.Duration) { f.rows = f.w.tier.Read(f.numbers, limit) }

// BeginRead is Read without waiting. It calls done at the end, perhaps before it returns; done must not block.
func (f *Fetch) BeginRead(limit time.Duration, done func()) {
	f.w.tier.BeginRead(f.numbers, limit, func(rows [][]byte) {
		f.rows = rows
		done()
	})
}

// Promote puts the value of a key back into memory, or makes its row void if that is of no use. It returns false
// if the key is not part of the Fetch, which may be nil.
//
// The index must still name the row that was read. Without that:
//
//	1 The read of k begins. 2 k is invalidated, and the writer gets its reply. 3 The read ends: the old value is back.
func (f *Fetch) Promote(now int64, key []byte) bool {
	if f == nil {
		return false
	}
	w, hash := f.w, shard.Hash(key)
	i := slices.Index(f.hashes, hash)
	if i < 0 {
		return false
	}
	number, row := f.numbers[i], f.rows[i]
	defer w.tier.Recycle(row)
	f.hashes, f.numbers, f.rows = slices.Delete(f.hashes, i, i+1), slices.Delete(f.numbers, i, i+1), slices.Delete(f.rows, i, i+1)
	s, err := w.lock(now, hash)
	if err != nil {
		return true // the command gets the same error
	}
	defer s.bucket.mu.Unlock()
	if current, ok := s.store.onDisk(hash, key); !ok || current != number {
		return true
	}
	var r record
	if _, ok := r.read(row, w.origin); ok && bytes.Equal(r.key, key) && w.valid(s, &r, now) && s.store.restore(hash, &r, now, false) {
		w.counts.diskHits.Add(1)
	} else {
		s.store.rows.Delete(hash)
	}
	return true
}

// tierUser is the Owner for its tier.
type tierUser struct{ w *Owner }

func (u tierUser) Prune() {
	for i := range u.w.shards {
		s := &u.w.shards[i]
		s.bucket.mu.Lock()
		s.store.rows.Prune(s.bucket.pause)
		s.bucket.mu.Unlock()
	}
}

func (u tierUser) Compact(number uint64, row []byte) {
	var r record
	if _, ok := r.read(row, u.w.origin); !ok {
		return
	}
	hash, now := shard.Hash(r.key), u.w.clock()
	s := u.w.shardOf(hash)
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if !u.w.valid(s, &r, now) {
		return
	}
	next, rewritten := s.store.rows.Rewrite(hash, number, row)
	if rewritten && s.store.copy != nil {
		s.store.copy.followRow(next)
	}
}
