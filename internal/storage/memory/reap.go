package memory

// reaper frees expired and void items before a full partition evicts live ones. Sweeps would find them only when their segment is the oldest.
// It samples the index, whose order is random, and goes on with each put for as long as that pays.
type reaper struct {
	void  func(key []byte, it Item) bool // may be nil
	slot  int                            // where the next sample begins
	pause int                            // bytes to be stored before that
}

const (
	sampleSlots  = 64
	worthReaping = 32 // one of so many items is dead
	reapPause    = 64 << 10
	maxSamples   = 16 // for one put
)

// VoidIf sets a function that tells which items with tags are void, so that they can be freed. It is called like that of OnEvict. Call VoidIf
// before the first Put.
func (c *Cache) VoidIf(f func(key []byte, it Item) bool) {
	for i := range c.partitions {
		c.partitions[i].reaper.void = f
	}
}

// reap frees expired records, before a record of some size is appended.
func (p *Partition) reap(size int) {
	r := &p.reaper
	r.pause -= size
	if r.pause > 0 || p.live < p.capacity()/2 || !p.pool.low() {
		return
	}
	r.pause = 0
	for n, before := 0, p.live; n < maxSamples && before-p.live < 4*size; n++ {
		if seen, dead := p.reapSample(); dead*worthReaping < seen {
			r.pause = reapPause
			return
		}
	}
}

func (p *Partition) reapSample() (seen, dead int) {
	x, r := &p.index, &p.reaper
	for range sampleSlots {
		if r.slot > x.high+maxShift {
			r.slot = 0
		}
		if entry := x.load(r.slot); entry != 0 {
			seen++
			if at := x.atOf(entry); p.reapable(p.mem[at:]) {
				dead++
				p.drop(x.partAt(r.slot, entry), r.slot, at)
				continue // the next entry may have taken the slot
			}
		}
		r.slot++
	}
	return seen, dead
}

// reapable reports whether a record is dead, and counts an expired one.
func (p *Partition) reapable(r record) bool {
	switch {
	case r.staged():
		return false
	case r.expired(p.now):
		p.reclaim(r)
		return true
	}
	return r[0]&hasTags != 0 && p.reaper.void != nil && p.reaper.void(r.key(), p.item(r))
}
