package local

import (
	"math/bits"
	"sync/atomic"
)

// index finds copies by their names. Unlike a sync.Map, it has no objects for each entry, which every garbage collection would mark.
// Readers take no lock, and writers hold Memory.mu. It consists of many hash tables, so that rebuilding one is brief.
type index [64]table

// table is a hash table with linear probing.
//
// INVARIANT: the name of a slot never changes, and some slots have none. So a search ends, and passes no copy that stays in the table.
type table struct {
	slots atomic.Pointer[slots] // a rebuild replaces them, and leaves the old ones to their readers
	named int                   // slots with a name
	live  int                   // slots with a copy
}

type slots []slot

type slot struct {
	name atomic.Uint64 // 0 is none
	copy atomic.Pointer[Copy]
}

const minSlots = 4

// tableOf returns the table of a name, and the name as its slot has it.
func (x *index) tableOf(name uint64) (*table, uint64) {
	return &x[name%uint64(len(x))], name | 1 // all names of a table have the same lowest bit
}

// get returns the copy with a name, or nil.
func (x *index) get(name uint64) *Copy {
	t, name := x.tableOf(name)
	s, found := t.slots.Load().search(name)
	if !found {
		return nil
	}
	return s.copy.Load()
}

// add inserts a copy. The index must have no copy with that name.
func (x *index) add(c *Copy) {
	t, name := x.tableOf(c.name)
	if all := t.slots.Load(); all == nil || t.named >= len(*all)*3/4 {
		t.rebuild()
	}
	s, found := t.slots.Load().search(name)
	if !found {
		s.name.Store(name)
		t.named++
	}
	s.copy.Store(c)
	t.live++
}

// remove reports whether the index had this copy.
func (x *index) remove(c *Copy) bool {
	t, name := x.tableOf(c.name)
	all := t.slots.Load()
	s, found := all.search(name)
	if !found || !s.copy.CompareAndSwap(c, nil) {
		return false
	}
	t.live--
	if len(*all) > 4*t.live+2*minSlots {
		t.rebuild()
	}
	return true
}

// rebuild moves the copies into twice as many slots, and so forgets the names without a copy.
func (t *table) rebuild() {
	fresh := make(slots, 2*t.live+minSlots)
	if old := t.slots.Load(); old != nil {
		old.copyTo(&fresh)
	}
	t.named = t.live
	t.slots.Store(&fresh)
}

func (all *slots) copyTo(fresh *slots) {
	for i := range *all {
		from := &(*all)[i]
		if c := from.copy.Load(); c != nil {
			name := from.name.Load()
			to, _ := fresh.search(name)
			to.name.Store(name)
			to.copy.Store(c)
		}
	}
}

// search returns the slot that has a name, or else the free one that it would get. A table that was never used has nil slots.
func (all *slots) search(name uint64) (_ *slot, found bool) {
	if all == nil {
		return nil, false
	}
	size := uint64(len(*all))
	i, _ := bits.Mul64(name, size) // the high bits of the name choose the first slot
	for ; ; i = (i + 1) % size {
		s := &(*all)[i]
		if has := s.name.Load(); has == name || has == 0 {
			return s, has == name
		}
	}
}
