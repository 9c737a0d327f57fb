package durable

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"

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
	ErrDisk     = errors.New(protocol.TextDurableDisk)
)

// ErrAway is the error for the keys of a shard that is offline.
var ErrAway = errors.New(protocol.TextDurableAway)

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
	recent   record  // the last one found or inserted, because a command looks for its key several times
	id       uint64  // of the values; taking another id drops them
	loaded   bool    // id is from a file, and no role has confirmed it yet

	owns    bool
	epoch   shard.Epoch // the last one in which this node was the owner
	offline bool
	sending
	logging

	slides bool                // the running command is a sliding read
	slid   map[string]struct{} // the keys whose new ends are not passed on yet
}

var _ lease.Store = (*Shard)(nil)

// Covers reports whether a key is durable.
func (s *Shard) Covers(key []byte) bool { return s.declared.Prefixes.Cover(key) }

// Owned reports whether commands may use the values.
func (s *Shard) Owned() bool { return s.owns }

// Offline reports whether the values are only on nodes that are down.
func (s *Shard) Offline() bool { return s.offline }

// AdmitRead returns ErrDisk if the reply to a command on a key would wait in vain for an earlier change. Call it before each command.
func (s *Shard) AdmitRead(key []byte) error {
	if s.safe() == s.changes {
		return nil
	}
	if last := s.lastChange(key); s.lacksDisk(last) || s.lacksBackup() && last > s.safe() {
		return ErrDisk
	}
	return nil
}

// AdmitChange returns ErrDisk if a change could not be confirmed. Call it before each command that may change a value.
func (s *Shard) AdmitChange() error {
	if s.store.journal.isStuck() || s.lacksBackup() {
		return ErrDisk
	}
	return nil
}

func (s *Shard) spaceOf(key []byte) *space { return &s.spaces[s.declared.Prefixes.Of(key)] }

// record returns the record of a key, or nil if it has none.
func (s *Shard) record(key []byte) record {
	if s.recent == nil || !bytes.Equal(s.recent.key(), key) {
		s.recent = s.spaceOf(key).get(key)
	}
	return s.recent
}

// Look returns a value that has not expired, and changes nothing.
func (s *Shard) Look(key []byte, now int64) (lease.Item, bool) {
	if r := s.record(key); r != nil && now < r.end() {
		return r.item(), true
	}
	return lease.Item{}, false
}

// find deletes an expired value.
func (s *Shard) find(key []byte, now int64) record {
	r := s.record(key)
	if r != nil && now >= r.end() {
		s.expire(key)
		return nil
	}
	return r
}

// expire is a change that waits for the backup, whose value ends later and could be shown again. That on the disk has ended too.
func (s *Shard) expire(key []byte) (change uint64) {
	r := s.erase(key)
	if r == nil {
		return 0
	}
	s.noteChange(r)
	s.lastDeletion = max(s.lastDeletion, r.change())
	return r.change()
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
	switch old := s.record(key); {
	case it.Expires != 0 && it.Expires <= it.Stored:
		s.Delete(0, key)
	case len(it.Value) > MaxValue:
		return ErrTooLarge
	case s.store.journal.isStuck(): // an adoption has no AdmitChange
		return ErrDisk
	default:
		if err := s.checkCapacity(atKey+len(key)+len(it.Value) > cap(old)); err != nil {
			return err
		}
		keepCreation(old, &it)
		sameBytes := old != nil && bytes.Equal(old.value(), it.Value)
		r := s.write(old, key, &it)
		s.noteChange(r)
		s.awaitSync(r.change())
		if !sameBytes {
			little.PutUint64(r[atWritten:], r.change())
		}
	}
	return nil
}

// checkCapacity returns an error if this node or the shard's backup lacks the memory or the disk space
// for a value. grows says whether the value needs more space than the one that it replaces.
func (s *Shard) checkCapacity(grows bool) error {
	if err := s.checkDiskSpace(grows); err != nil {
		return err
	}
	if grows && s.lacksRoom() {
		return ErrFull
	}
	return nil
}

// keepCreation lets Stored be the time at which a value was created, by which a repeated delete knows the value that it has meant:
//
//	1 A logout's delete fails. 2 A second tab replaces the session. 3 The repetition takes that for a new value.
func keepCreation(old record, it *lease.Item) {
	if it.Continues && old != nil {
		it.Stored = old.time(atStored)
	}
}

// Update is part of lease.Store.
func (s *Shard) Update(_ uint64, key []byte, it lease.Item) bool {
	r := s.record(key)
	if r == nil {
		return false
	}
	it.Stored = r.time(atStored)
	s.changeHead(r, &it, s.store.Clock())
	if s.slides {
		s.noteSlide(key)
	} else {
		s.acceptHead(r)
		s.noteChange(r)
		s.awaitSync(r.change())
	}
	return true
}

// Delete is part of lease.Store.
func (s *Shard) Delete(_ uint64, key []byte) bool {
	change := s.expire(key)
	if change != 0 {
		s.awaitSync(change)
	}
	return change != 0
}

// DeletePrefix deletes the keys that begin with a prefix, which the shard Covers.
func (s *Shard) DeletePrefix(prefix string) {
	for _, r := range s.spaceOf([]byte(prefix)).within(prefix) {
		s.Delete(0, r.key())
	}
}

// Walk visits the values with a prefix from one place up to, but without, the next. It returns an earlier next place if it has
// looked at the most values of a declared prefix. It also returns how many it has looked at in all.
func (s *Shard) Walk(prefix []byte, from, next Place, most int, now int64,
	visit func(Place, []byte, lease.Item),
) (_ Place, seen int) {
	for i, declared := range s.declared.Prefixes {
		if shorter := min(len(prefix), len(declared)); string(prefix[:shorter]) != declared[:shorter] {
			continue
		}
		next = s.spaces[i].walk(from, next, most, func(at Place, r record) {
			seen++
			if now < r.end() && bytes.HasPrefix(r.key(), prefix) {
				visit(at, r.key(), r.item())
			}
		})
	}
	return next, seen
}

// write stores an item and charges it to the disk budget. old is the key's record, or nil.
func (s *Shard) write(old record, key []byte, it *lease.Item) record {
	r := s.place(old, key, it)
	s.store.volume.accept(r.rowSize())
	return r
}

// place stores an item in the old record if it fits well, so that a busy key leaves no gaps, and
// otherwise in a new record.
func (s *Shard) place(old record, key []byte, it *lease.Item) record {
	size := atKey + len(key) + len(it.Value)
	if size == len(old) {
		copy(old.value(), it.Value)
		s.writeHead(old, it)
		return old
	}
	var r record
	if size <= cap(old) && size >= cap(old)/4*3 {
		r = old[:size]
	} else {
		r = s.store.room.pages.allocate(s.number, size)
		if old != nil {
			copy(r[atChange:atVersion], old[atChange:])
		}
		r[atKeyLen] = byte(copy(r[atKey:], key))
	}
	copy(r.value(), it.Value)
	r.setHead(it)
	s.insert(s.spaceOf(key), r)
	return r
}

func (s *Shard) writeHead(r record, it *lease.Item) {
	r.setHead(it)
	in := s.spaceOf(r.key())
	in.firstEnd = min(in.firstEnd, r.end())
}

// insert frees the record that r replaces, unless r has its memory.
func (s *Shard) insert(in *space, r record) {
	before, rowsBefore := in.bytes, in.rowBytes
	s.recent = r
	if old := in.put(r); old != nil && &old[0] != &r[0] {
		s.store.room.pages.free(old)
	}
	s.store.room.add(in.bytes - before)
	s.store.volume.rowBytes.Add(in.rowBytes - rowsBefore)
}

// erase returns the record that it has removed, or nil.
func (s *Shard) erase(key []byte) record {
	in := s.spaceOf(key)
	before := in.bytes
	s.recent = nil
	r := in.remove(key)
	if r != nil {
		s.store.volume.deleteRow(r.rowSize())
		s.store.room.pages.free(r)
		s.store.room.add(in.bytes - before)
	}
	return r
}

// drop frees all records of a space.
func (s *Shard) drop(in *space) {
	for r := range in.all() {
		s.store.room.pages.free(r)
	}
	s.store.room.add(-in.bytes)
	s.store.volume.rowBytes.Add(-in.rowBytes)
	*in, s.recent = space{}, nil
}

// apply executes the records of a batch or a file. It returns false if they are malformed, or a head has no value here.
func (s *Shard) apply(records []byte, now int64) bool {
	for len(records) > 0 {
		w, rest, ok := cutRecord(records, now)
		if !ok || !s.Covers(w.key) {
			return false
		}
		s.log(w.key)
		switch old := s.record(w.key); {
		case w.deleted:
			s.erase(w.key)
		case !w.onlyHead:
			s.write(old, w.key, &w.item)
		case old != nil:
			s.changeHead(old, &w.item, s.store.Clock())
			s.acceptHead(old)
		default:
			return false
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
	s.id, s.rewrites, s.slid = id, true, nil
	s.logLabel()
	for i := range s.spaces {
		if s.spaces[i].len() > 0 {
			s.store.volume.rememberShare()
		}
		s.drop(&s.spaces[i])
	}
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
			s.transfer(next.Prefixes[i], from, &spaces[i])
		}
		s.rewrites = s.rewrites || from.len() > 0
		s.drop(from)
	}
	if next.Changes != s.declared.Changes {
		s.logLabel()
	}
	s.declared, s.spaces = next, spaces
}

// transfer gives the records with a prefix to another space.
func (s *Shard) transfer(prefix string, from, to *space) {
	before := from.bytes + to.bytes
	for _, r := range from.within(prefix) {
		from.remove(r.key())
		to.put(r)
	}
	s.store.room.add(from.bytes + to.bytes - before)
}
