package memory

// The index and the records share a partition's memory. The index and the traces of
// evicted items have their own address space, and for the memory they take, as many
// segments of records stay closed.

// segmentsFor returns how many segments stay closed for so many bytes.
func (p *Partition) segmentsFor(bytes int) int {
	return roundUp(bytes, p.seg.size) / p.seg.size
}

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
		_ = returnMemory(x.slots[x.bytes():x.bytesFor(before)])
		p.seg.ofIndex = p.segmentsFor(x.bytes() + p.ghosts.bytes)
	}
	if p.evictions > 0 {
		p.resizeGhosts()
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
	before := g.bytes
	switch n := g.wanted(p.items); {
	case n > before && p.provide(g.space[before:n]):
		g.bytes = n
	case n < before:
		g.bytes = n
		_ = returnMemory(g.space[n:before]) // a failure only costs memory
		p.seg.ofIndex = p.segmentsFor(p.index.bytes() + n)
	}
}

// provide commits more memory for index and traces, up to their share, which is more than
// the smallest records need. It returns false while segments still have to be closed for
// that: then each put empties a piece of one (keepToShare) and calls provide again.
func (p *Partition) provide(more []byte) bool {
	segments := p.segmentsFor(p.index.bytes() + p.ghosts.bytes + len(more))
	if segments > p.seg.limit/indexShare {
		return false
	}
	p.seg.ofIndex = max(p.seg.ofIndex, segments)
	return p.seg.opened() <= p.seg.recordLimit() && commitMemory(more) == nil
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
