package owner

import (
	"encoding/binary"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
)

// store adapts a partition of the memory store to lease.Store, and follows the changes of a shard's keys for the
// copies of their values outside of memory.
type store struct {
	part    *memory.Partition
	looking bool           // an inspection is reading: items are not marked as used
	staged  *memory.Staged // a large value that the next Put may store; nil is none
	rows    disk.Index
	copy    *Copy        // for the next owner; nil is none
	listed  *listedShard // for a move that may come; nil is none
	used    bool         // an item was stored at some time
}

var _ lease.Store = (*store)(nil)

func (s *store) Get(hash uint64, key []byte, now int64) (lease.Item, bool) {
	if s.looking {
		return s.Peek(hash, key, now)
	}
	it, ok := s.part.Get(hash, key, now)
	if !ok {
		s.changed(hash, key)
	}
	return fromMemory(&it), ok
}

func (s *store) Peek(hash uint64, key []byte, now int64) (lease.Item, bool) {
	it, ok := s.part.Peek(hash, key, now)
	if !ok && !s.looking {
		s.changed(hash, key)
	}
	return fromMemory(&it), ok
}

func (s *store) Put(hash uint64, key []byte, it lease.Item) error {
	defer s.changed(hash, key)
	it.Accessed = it.Stored // an item that was never read counts as used when it was stored
	stored := toMemory(&it)
	s.noteItem(hash, key, &stored)
	if len(it.Tags) > 0 {
		stored.Tags = appendTags(make([]byte, 0, memory.MaxTags), &it)
	}
	if v := s.staged; v != nil && len(it.Value) == len(v.Value) && &it.Value[0] == &v.Value[0] {
		return s.part.PutStaged(hash, key, stored, v)
	}
	return s.part.Put(hash, key, stored)
}

func (s *store) Update(hash uint64, key []byte, it lease.Item) bool {
	defer s.changed(hash, key)
	return s.part.Update(hash, key, toMemory(&it))
}

func (s *store) Delete(hash uint64, key []byte) bool {
	s.changed(hash, key)
	return s.part.Delete(hash, key)
}

// changed makes the copies of a key's value void. It comes after a change in memory, which may evict the old
// value to make room. A miss counts too, because clients rely on it:
//
//	1 k=v0 is copied to the next owner, and evicted here. 2 A writer's `replace k v1` finds nothing to replace.
//	3 The next owner serves v0.
func (s *store) changed(hash uint64, key []byte) {
	if s.rows.Len() > 0 {
		s.rows.Delete(hash)
	}
	if s.copy != nil {
		s.copy.change(key)
	}
}

// noteItem records that an item goes into memory, for a listing that is under way.
func (s *store) noteItem(hash uint64, key []byte, it *memory.Item) {
	s.used = true
	if s.listed != nil {
		s.listed.addNewer(key, heat(hash, it))
	}
}

// onDisk returns the row of a key that is not in memory.
func (s *store) onDisk(hash uint64, key []byte) (number uint64, ok bool) {
	if s.rows.Len() == 0 || s.part.Has(hash, key) {
		return 0, false
	}
	return s.rows.Find(hash)
}

// restore puts the current value of a key into memory, and reports whether it fits. Its row stays valid.
func (s *store) restore(hash uint64, r *record, now int64, hot bool) bool {
	if s.copy != nil {
		s.copy.change(r.key) // so that it is sent: the rows of keys in memory are not
	}
	stored := toMemory(&r.Item)
	s.noteItem(hash, r.key, &stored)
	if len(r.Tags) > 0 {
		stored.Tags = appendTags(make([]byte, 0, memory.MaxTags), &r.Item)
	}
	return s.part.Restore(hash, r.key, stored, now, hot) == nil
}

// appendTags appends what the memory store keeps as the tags of a tagged item: LastBump, then the
// tags.
func appendTags(dst []byte, it *lease.Item) []byte {
	return append(binary.LittleEndian.AppendUint64(dst, it.LastBump), it.Tags...)
}

func fromMemory(it *memory.Item) lease.Item {
	var lastBump uint64
	tags := it.Tags
	if len(tags) > 0 {
		lastBump, tags = binary.LittleEndian.Uint64(tags), tags[8:]
	}
	return lease.Item{
		Version:    lease.Token(it.Version),
		CAS:        it.CAS,
		Flags:      it.Flags,
		Expires:    it.Expires,
		StaleUntil: it.StaleUntil,
		Stored:     it.Stored,
		Accessed:   it.Accessed,
		Fetched:    it.Fetched,
		Marked:     it.Bits&bitMarked != 0,
		Filled:     it.Bits&bitFilled != 0,
		LastBump:   lastBump,
		Tags:       tags,
		Value:      it.Value,
	}
}

// The marks of a lease.Item, in the bits that the memory store keeps for its user.
const (
	bitMarked = memory.NotPlain
	bitFilled = memory.NotPlain << 1
)

// toMemory converts all but the tags, which an Update keeps.
func toMemory(it *lease.Item) memory.Item {
	return memory.Item{
		Version:    uint64(it.Version),
		CAS:        it.CAS,
		Flags:      it.Flags,
		Expires:    it.Expires,
		StaleUntil: it.StaleUntil,
		Stored:     it.Stored,
		Accessed:   it.Accessed,
		Fetched:    it.Fetched,
		Bits:       bit(bitMarked, it.Marked) | bit(bitFilled, it.Filled),
		Value:      it.Value,
	}
}

// Size returns the bytes that an item takes in the store, with its header.
func Size(key []byte, it *lease.Item) int {
	stored := toMemory(it)
	if len(it.Tags) > 0 {
		stored.Tags = appendTags(nil, it)
	}
	return memory.Size(key, &stored)
}
