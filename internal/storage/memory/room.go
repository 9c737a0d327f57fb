package memory

// The index and the traces of evicted items, here called the tables, have their own address space. Their
// memory comes from the pool or, if that is empty, from the partition's segments.

func (p *Partition) tableBytes() int { return p.index.bytes() + p.ghosts.bytes }

// resizeIndex lets the index and the traces grow or shrink. It may move or evict any
// record.
func (p *Partition) resizeIndex() {
	x := &p.index
	before := x.high
	if slots := x.wanted(); slots < before || slots > before && p.growIndex(slots) {
		x.change(slots)
	}
	if x.changing() {
		for _, at := range x.step(stepsPerPut) {
			p.evict(p.mem[at:])
			p.markDead(at)
		}
		p.homes.follow(x)
	}
	if x.high < before {
		// It has no entries any more. A failure only costs memory.
		_ = p.pager.shrink(x.slots, x.bytesFor(before), x.bytes())
	}
	if p.evictions > 0 {
		p.resizeGhosts()
	}
	// While a segment is being closed for the tables, its memory is not free yet.
	if spare := p.ofTables - p.tableBytes(); spare > 0 && p.seg.opened() <= p.seg.limit {
		p.ofTables -= spare
		p.pool.give(spare)
	}
	_ = p.keepToShare() // a failure only costs memory
}

func (p *Partition) growIndex(slots int) bool {
	x := &p.index
	if bytes := x.bytesFor(slots); bytes <= len(x.slots) {
		return p.provide(x.slots[x.bytes():bytes])
	}
	return false
}

// resizeGhosts adapts the memory for traces to the number of items. There are no traces
// before the first eviction.
func (p *Partition) resizeGhosts() {
	g := &p.ghosts
	g.fitFew(p.items)
	before := g.bytes
	switch n := g.wanted(p.items); {
	case n > before && p.provide(g.space[before:n]):
		g.bytes = n
	case n < before:
		g.bytes = n
		_ = p.pager.shrink(g.space, before, n) // a failure only costs memory
	}
}

// provide commits more memory for the tables. They may take half of the share, which is more than
// the smallest records need. It returns false while segments still have to be closed for
// that: then each put empties a piece of one (keepToShare) and calls provide again.
func (p *Partition) provide(more []byte) bool {
	s, need := &p.seg, p.tableBytes()+len(more)
	if lack := need - p.ofTables; lack > 0 && p.pool.take(lack) {
		p.ofTables = need
	} else if lack > 0 {
		p.askForMore()
		segments := roundUp(lack, s.cost()) / s.cost()
		if need > p.share()/indexShare || segments >= s.limit {
			return false
		}
		s.limit -= segments
		p.ofTables += segments * s.cost()
	}
	return s.opened() <= s.limit && p.pager.commit(more) == nil
}

// addEntry adds a record to the index. It evicts another one only if keys were made to
// collide or the index cannot grow.
func (p *Partition) addEntry(part uint64, at int) {
	x := &p.index
	for {
		slot, empty, crowd := x.place(part)
		if crowd < 0 {
			x.put(slot, empty, x.entry(part, at))
			return
		}
		entry := x.load(crowd)
		old := x.atOf(entry)
		p.evict(p.mem[old:])
		p.drop(x.partAt(crowd, entry), crowd, old)
	}
}
