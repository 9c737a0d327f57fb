package lease

import (
	"math/bits"
	"sync/atomic"
)

// TagTable remembers when tags were bumped, for all shards of a node.
//
// There are no counters for each tag. A bump takes a number; a lease has the number of the
// newest bump before its grant, and an item that of its lease. An item or a fill is void if any
// of its tags was bumped with a higher number. So a bump of a tag during the load rejects the
// fill, although the lease has no tags:
//
//	1 R gets a lease after bump 3 and reads the row. 2 Tag x is bumped: 4.
//	3 R fills with tag x: rejected.
//
// The memory is bounded. Bumps go into a set. When it is full, the next one begins, and the one
// before it is forgotten. Nothing may depend on that one any more:
//
//	1 R gets a lease after bump 3 and reads the row. 2 Tag x is bumped: 4. 3 Bump 4 is forgotten.
//	4 R fills with tag x. If that were stored, the old value would stay for ever.
//
// So the caller has removed all items that the forgotten bumps void, by a sweep over its stores
// that does a part of the work for each bump (SweepDue). And from then on, fills with tags under
// leases from before those bumps are rejected. Only a load during which half the limit of tags
// are bumped loses its fill that way.
//
// One goroutine at a time may call SweepDue and Bump, while others call the other methods.
type TagTable struct {
	limit     int // bumps in a set
	last      atomic.Uint64
	forgotten atomic.Uint64
	sets      atomic.Pointer[bumpSets]
}

// bumpSets are the bumps that are remembered. Their slots are used again when a set is
// forgotten, so a result counts only if the table still has the same bumpSets after it.
type bumpSets struct {
	newer, older *bumpSet
	floor        uint64 // bumps up to it are forgotten
	key          tagKey
}

// bumpSet is a hash table with linear probing. A slot is free if its number is at most from.
type bumpSet struct {
	from  uint64 // the newest bump before those of the set
	len   atomic.Int64
	slots []bump
}

// bump is the newest bump of a tag. If two tags have the same hash, a bump voids the items of
// both.
type bump struct{ tag, number atomic.Uint64 }

// NewTagTable returns a table that remembers the last invalidation of up to limit tags. It allocates memory only as tags are
// invalidated. secret keys the hash of the tags, so it must be a random number that clients cannot learn; see tagKey.
func NewTagTable(limit int, secret uint64) *TagTable {
	g := &TagTable{limit: max(limit/2, 1)}
	g.sets.Store(&bumpSets{newer: new(bumpSet), older: new(bumpSet), key: newTagKey(secret)})
	return g
}

// Last returns the number of the newest bump.
func (g *TagTable) Last() uint64 { return g.last.Load() }

// Len returns how many bumps are remembered. Forgotten returns how many are not any more.
func (g *TagTable) Len() int {
	sets := g.sets.Load()
	return int(sets.newer.len.Load() + sets.older.len.Load())
}

func (g *TagTable) Forgotten() uint64 { return g.forgotten.Load() }

// Void reports whether a tag of the item was bumped after the item's lease was granted.
func (g *TagTable) Void(it *Item) bool {
	return len(it.Tags) > 0 && it.LastBump < g.last.Load() &&
		g.look(func(sets *bumpSets) bool { return sets.bumped(it.Tags, it.LastBump) })
}

// rejects is Void for a fill. A lease may be older than bumps that are forgotten.
func (g *TagTable) rejects(lastBump uint64, tags []byte) bool {
	return len(tags) > 0 && lastBump < g.last.Load() &&
		g.look(func(sets *bumpSets) bool { return lastBump < sets.floor || sets.bumped(tags, lastBump) })
}

// look calls f with the sets, and repeats it if a set was forgotten meanwhile.
func (g *TagTable) look(f func(*bumpSets) bool) bool {
	for {
		sets := g.sets.Load()
		if result := f(sets); g.sets.Load() == sets {
			return result
		}
	}
}

func (s *bumpSets) bumped(tags []byte, after uint64) bool {
	for len(tags) > 0 {
		var tag []byte
		tag, tags = nextTag(tags)
		if hash := s.key.hash(tag); s.newer.number(hash) > after || s.older.number(hash) > after {
			return true
		}
	}
	return false
}

// SweepDue returns which part of a sweep must be complete before the next Bump. The sweep begins
// when Bump has returned true, and removes all items that are void.
func (g *TagTable) SweepDue() float64 {
	sets := g.sets.Load()
	if sets.older.len.Load() == 0 {
		return 0
	}
	return float64(sets.newer.len.Load()) / float64(g.limit)
}

// Bump voids all items with the tag that were loaded before the call. It reports whether it began
// a new set, so that the next sweep begins.
func (g *TagTable) Bump(tag []byte) (began bool) {
	sets := g.sets.Load()
	began = sets.newer.slots == nil || sets.newer.len.Load() == int64(g.limit)
	if began {
		sets = g.begin(sets)
	}
	number := g.last.Load() + 1
	sets.newer.put(sets.key.hash(tag), number)
	g.last.Store(number)
	return began
}

// begin forgets the older set and begins a new one in its memory.
func (g *TagTable) begin(sets *bumpSets) *bumpSets {
	next := &bumpSets{newer: &bumpSet{from: g.last.Load(), slots: sets.older.slots}, older: sets.newer, floor: sets.newer.from, key: sets.key}
	if next.newer.slots == nil {
		next.newer.slots = g.newSlots()
	}
	g.sets.Store(next)
	g.forgotten.Add(uint64(sets.older.len.Load()))
	return next
}

func (g *TagTable) newSlots() []bump { return make([]bump, g.limit+g.limit/3+1) }

// home returns the first slot to look at.
func (s *bumpSet) home(hash uint64) int {
	slot, _ := bits.Mul64(hash, uint64(len(s.slots)))
	return int(slot)
}

// number returns the number of the tag's newest bump in the set, or 0.
func (s *bumpSet) number(hash uint64) uint64 {
	if len(s.slots) == 0 {
		return 0
	}
	for i := s.home(hash); ; i = (i + 1) % len(s.slots) {
		// The number comes first: put writes it last.
		n := s.slots[i].number.Load()
		if n <= s.from {
			return 0
		}
		if s.slots[i].tag.Load() == hash {
			return n
		}
	}
}

func (s *bumpSet) put(hash, number uint64) {
	i := s.home(hash)
	for s.slots[i].number.Load() > s.from && s.slots[i].tag.Load() != hash {
		i = (i + 1) % len(s.slots)
	}
	if s.slots[i].number.Load() <= s.from {
		s.slots[i].tag.Store(hash)
		s.len.Add(1)
	}
	s.slots[i].number.Store(number)
}

// AppendTag appends a tag of 1 to 255 bytes to a list as Item.Tags holds it.
func AppendTag(list, tag []byte) []byte {
	list = append(list, byte(len(tag)))
	return append(list, tag...)
}

// Tags returns the tags of a list.
func Tags(list []byte) [][]byte {
	var tags [][]byte
	for len(list) > 0 {
		var tag []byte
		tag, list = nextTag(list)
		tags = append(tags, tag)
	}
	return tags
}

func nextTag(list []byte) (tag, rest []byte) {
	n := 1 + int(list[0])
	return list[1:n], list[n:]
}
