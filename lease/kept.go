package lease

// Items that were outside of the Store for a while: on disk, on their way to another node, or in a file during a
// restart. Their keeper follows the changes of single keys, which all pass the Store. This file has what voids many
// items at once.

// Floor returns the version below which all items are void. Every flush of all keys raises it.
func (t *Table) Floor() Token { return t.flushed }

// Flushed reports whether a version is void because of a flush. It is false if the version is void because the shard has changed its owner.
func (t *Table) Flushed(key []byte, version Token) bool {
	return t.belowFloor(key, version) && version >= t.since
}

// Keep makes those items of former epochs valid whose versions are at least their floors. Call it after Restart. The caller knows that
// they have missed no invalidation.
func (t *Table) Keep(floor Token, prefixes PrefixFloors) {
	t.since, t.flushed = floor, floor
	t.prefixFloors, t.prefixFlushed = prefixes, prefixes.Highest()
}

// Writes reports whether the handover has an intent on one of the tags. Its bump may not have happened yet.
func (h *Handover) Writes(tags []byte) bool {
	for i := range h.TagWriters {
		if hasTag(tags, string(h.TagWriters[i].Key)) {
			return true
		}
	}
	return false
}

// Export prepares an item that leaves the Store, and returns false if it is void. It raises LastBump, so that
// the item does not depend on older bumps being remembered.
func (g *TagTable) Export(it *Item) bool {
	last := g.Last() // first: a bump after the check must have a higher number
	if g.Void(it) {
		return false
	}
	it.LastBump = last
	return true
}

// VoidOutside is Void for an exported item. No sweep finds it, so it is also void if any bump since its export is forgotten.
func (g *TagTable) VoidOutside(it *Item) bool { return g.rejects(it.LastBump, it.Tags) }

// Bumps is the content of a TagTable, for the next process.
type Bumps struct {
	Key  uint64 // of the hashes; 0 if Sets is not known
	Last uint64
	Sets [2]BumpSet // the older one first
}

// BumpSet has the newest bump of each tag among some bumps after From.
//
// A process with another hash function would miss these bumps and serve void values. So change the type of Numbers with
// that function: encoding/gob then cannot read the bumps of the other one.
type BumpSet struct {
	From    uint64
	Numbers []TagBump
}

// TagBump is the number of a bump, and the hash of its tag.
type TagBump struct{ Hash, Number uint64 }

// Bumps returns the content. No Bump may run meanwhile.
func (g *TagTable) Bumps() Bumps {
	sets := g.sets.Load()
	b := Bumps{Key: uint64(sets.key), Last: g.Last()}
	for i, s := range []*bumpSet{sets.older, sets.newer} {
		b.Sets[i] = BumpSet{s.from, make([]TagBump, 0, s.len.Load())}
		for j := range s.slots {
			if n := s.slots[j].number.Load(); n > s.from {
				b.Sets[i].Numbers = append(b.Sets[i].Numbers, TagBump{s.slots[j].tag.Load(), n})
			}
		}
	}
	return b
}

// Restore fills a new table. If the bumps are not known or do not fit, it forgets them all.
func (g *TagTable) Restore(b Bumps) {
	if b.Key == 0 || max(len(b.Sets[0].Numbers), len(b.Sets[1].Numbers)) > g.limit {
		b.Key, b.Sets = uint64(g.sets.Load().key), [2]BumpSet{{From: b.Last}, {From: b.Last}}
	}
	var sets [2]*bumpSet
	for i, from := range b.Sets {
		sets[i] = &bumpSet{from: from.From}
		if len(from.Numbers) > 0 {
			sets[i].slots = g.newSlots()
		}
		for _, bump := range from.Numbers {
			sets[i].put(bump.Hash, bump.Number)
		}
	}
	g.sets.Store(&bumpSets{older: sets[0], newer: sets[1], floor: sets[0].from, key: tagKey(b.Key)})
	g.last.Store(b.Last)
}
