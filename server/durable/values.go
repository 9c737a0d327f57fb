package durable

import (
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// MaxValue lets a value fit into a call between any two nodes.
const MaxValue = 1 << 20

// The errors of Put. Their texts are sent to clients, and begin as memcached's do.
var (
	ErrFull     = errors.New(protocol.TextDurableFull)
	ErrTooLarge = errors.New("object too large for cache: a durable value has at most 1 MiB; the old value stays")
)

// Shard has the durable values of one shard, as its owner or as a receiver. The caller of its exported methods holds its lock, and
// passes only keys that it Covers.
//
// It is the lease.Store of a table that never sees an intent, a doubt, a tag or a flush. Unlike other stores it loses nothing,
// and keeps the old value if Put fails.
type Shard struct {
	store  *Store
	number shard.ID
	mu     sync.Locker

	declared *shard.Declaration
	spaces   []space // by prefix
	id       uint64  // of the values; taking another id drops them
	loaded   bool    // id is from a file, and no role has confirmed it yet

	owns  bool
	epoch shard.Epoch // the last one in which this node was the owner
	sending
}

var _ lease.Store = (*Shard)(nil)

// space has the values of one prefix, so that removing the prefix needs no search.
type space struct {
	records  map[string]record
	bytes    int64
	most     int   // records since the map was made, which does not shrink
	firstEnd int64 // no record expires earlier
}

// Covers reports whether a key is durable.
func (s *Shard) Covers(key []byte) bool { return s.declared.Prefixes.Cover(key) }

// Owned reports whether commands may use the values.
func (s *Shard) Owned() bool { return s.owns }

func (s *Shard) spaceOf(key []byte) *space { return &s.spaces[s.declared.Prefixes.Of(key)] }

// Look returns a value that has not expired, and changes nothing.
func (s *Shard) Look(key []byte, now int64) (lease.Item, bool) {
	if r := s.spaceOf(key).records[string(key)]; r != nil && now < r.end() {
		return r.item(), true
	}
	return lease.Item{}, false
}

// find deletes an expired value, which is a change like any other. Otherwise the backup, whose value ends later, could show it again.
func (s *Shard) find(key []byte, now int64) record {
	r := s.spaceOf(key).records[string(key)]
	if r != nil && now >= r.end() {
		s.Delete(0, key)
		return nil
	}
	return r
}

// Get is part of lease.Store.
func (s *Shard) Get(_ uint64, key []byte, now int64) (lease.Item, bool) {
	r := s.find(key, now)
	if r == nil {
		return lease.Item{}, false
	}
	it := r.item()
	r[atBits] |= bitFetched
	return it, true
}

// Peek is part of lease.Store.
func (s *Shard) Peek(_ uint64, key []byte, now int64) (lease.Item, bool) {
	if r := s.find(key, now); r != nil {
		return r.item(), true
	}
	return lease.Item{}, false
}

// Put is part of lease.Store. A value that needs no more memory than the old one always has room.
func (s *Shard) Put(_ uint64, key []byte, it lease.Item) error {
	it.Stored = s.store.Clock() // the command's own reading may be older than a delete that it follows
	switch {
	case it.Expires != 0 && it.Expires <= it.Stored:
		s.Delete(0, key)
	case len(it.Value) > MaxValue:
		return ErrTooLarge
	case s.lacksRoom() && atKey+len(key)+len(it.Value) > cap(s.spaceOf(key).records[string(key)]):
		return ErrFull
	default:
		s.keepCreation(key, &it)
		s.noteChange(s.write(key, &it))
	}
	return nil
}

// keepCreation lets Stored be the time at which a value was created, by which a repeated delete knows the value that it has meant:
//
//	1 A logout's delete fails. 2 A second tab replaces the session. 3 The repetition takes that for a new value.
func (s *Shard) keepCreation(key []byte, it *lease.Item) {
	if !it.Continues {
		return
	}
	if old := s.spaceOf(key).records[string(key)]; old != nil {
		it.Stored = old.time(atStored)
	}
}

// Update is part of lease.Store.
func (s *Shard) Update(_ uint64, key []byte, it lease.Item) bool {
	in := s.spaceOf(key)
	r := in.records[string(key)]
	if r != nil {
		r.setHead(&it)
		in.firstEnd = min(in.firstEnd, r.end())
		s.noteChange(r)
	}
	return r != nil
}

// Delete is part of lease.Store.
func (s *Shard) Delete(_ uint64, key []byte) bool {
	r := s.erase(key)
	if r != nil {
		s.noteChange(r)
		s.lastDeletion = s.changes
	}
	return r != nil
}

// DeletePrefix deletes the keys that begin with a prefix, which the shard Covers.
func (s *Shard) DeletePrefix(prefix string) {
	for key, r := range s.spaceOf([]byte(prefix)).records {
		if strings.HasPrefix(key, prefix) {
			s.Delete(0, r.key())
		}
	}
}

// Keys returns all keys, also of expired values. They stay valid without the lock, and must not be changed.
func (s *Shard) Keys() [][]byte {
	var keys [][]byte
	for i := range s.spaces {
		keys = slices.Grow(keys, len(s.spaces[i].records))
		for key := range s.spaces[i].records {
			keys = append(keys, unsafe.Slice(unsafe.StringData(key), len(key)))
		}
	}
	return keys
}

// write uses the old record again if the new one fits well, so that a busy key makes no garbage.
func (s *Shard) write(key []byte, it *lease.Item) record {
	in, size := s.spaceOf(key), atKey+len(key)+len(it.Value)
	old := in.records[string(key)]
	r := old
	if size > cap(old) || size < cap(old)/4*3 {
		s.erase(key)
		r = newRecord(size)
		r[atKeyLen] = byte(copy(r[atKey:], key))
		s.charge(in, cost(cap(r)))
	}
	r = r[:size]
	r.setHead(it)
	r.setTime(atStored, it.Stored)
	copy(r[atKey+len(key):], it.Value)
	if in.records == nil {
		in.records, in.firstEnd = make(map[string]record), math.MaxInt64
	}
	in.records[r.name()] = r
	in.most = max(in.most, len(in.records))
	in.firstEnd = min(in.firstEnd, r.end())
	return r
}

// erase returns the record that it has removed, or nil.
func (s *Shard) erase(key []byte) record {
	in := s.spaceOf(key)
	r := in.records[string(key)]
	if r != nil {
		delete(in.records, r.name())
		s.charge(in, -cost(cap(r)))
	}
	return r
}

func (s *Shard) charge(in *space, bytes int64) {
	in.bytes += bytes
	s.store.room.add(bytes)
}

// apply executes the records of a batch or a file. It returns false if they are malformed.
func (s *Shard) apply(records []byte, now int64) bool {
	for len(records) > 0 {
		w, rest, ok := cutRecord(records, now)
		switch {
		case !ok || !s.Covers(w.key):
			return false
		case w.deleted:
			s.erase(w.key)
		default:
			s.write(w.key, &w.item)
		}
		records = rest
	}
	return true
}

// relabel drops the values unless they have this id, so what a former role has left never returns.
func (s *Shard) relabel(id uint64) {
	s.loaded = false
	if s.id == id {
		return
	}
	s.id = id
	for i := range s.spaces {
		s.store.room.add(-s.spaces[i].bytes)
	}
	clear(s.spaces)
}

// declare keeps the values whose keys were durable all the time.
func (s *Shard) declare(next *shard.Declaration) {
	spaces := make([]space, len(next.Prefixes))
	for old, prefix := range s.declared.Prefixes {
		var heirs []int // the prefix itself, or those to which it was narrowed
		for i, _ := slices.BinarySearch(next.Prefixes, prefix); i < len(spaces) && strings.HasPrefix(next.Prefixes[i], prefix); i++ {
			if next.Since[i] == s.declared.Since[old] {
				heirs = append(heirs, i)
			}
		}
		from := &s.spaces[old]
		if len(heirs) == 1 && next.Prefixes[heirs[0]] == prefix {
			spaces[heirs[0]] = *from
			continue
		}
		for _, i := range heirs {
			spaces[i] = from.cut(next.Prefixes[i])
		}
		s.store.room.add(-from.bytes)
	}
	s.declared, s.spaces = next, spaces
}

// cut moves the records with a prefix into a new space.
func (in *space) cut(prefix string) space {
	part := space{records: make(map[string]record), firstEnd: in.firstEnd}
	for key, r := range in.records {
		if strings.HasPrefix(key, prefix) {
			part.records[key] = r
			part.bytes += cost(cap(r))
			delete(in.records, key)
		}
	}
	part.most = len(part.records)
	in.bytes -= part.bytes
	return part
}
