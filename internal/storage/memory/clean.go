package memory

import "cmp"

// Sweeps make room. A sweep goes through a segment from its start. Records that stay
// move to the front of the same segment, or to the proven queue, and new records follow
// directly behind them. So a queue is a ring, no segment is held back as a destination,
// and a call sweeps only as far as it needs room.

// effort bounds the cost of one call.
type effort struct {
	need     int // bytes requested
	copies   int // bytes that may be moved only to close gaps between records
	scans    int // bytes that may be scanned before read records are evicted
	records  int // the same in records; after them no extra room is made either
	sweeping int // the segment whose records need room; -1 is none

	// thrifty compacts segments before it evicts, even in a partition that is nearly full. That is too much work for
	// every put, but right for values that only change their place.
	thrifty bool
	crossed bool // it has turned to the other queue
}

const (
	minScans = 128 << 10

	// maxRecords bounds the cost of small records: each is about as much work as a
	// large one.
	maxRecords = minScans / 128

	// maxAhead is how much more room is made than one record needs, so that the cache
	// misses of a few dozen records overlap.
	maxAhead = 4 << 10
)

func (p *Partition) effortFor(need int, thrifty bool) *effort {
	return &effort{need: need, copies: 4*need + p.seg.size, scans: 4*need + minScans, records: maxRecords + need/fixedHeader, sweeping: -1, thrifty: thrifty}
}

// room returns a segment with room for a record of n bytes. It may move or evict any
// record, so the caller has to look up its own again.
func (p *Partition) room(u use, n int, thrifty bool) int {
	if head := p.seg.queue(u).head; p.seg.roomIn(head) >= n {
		return head
	}
	return p.makeRoom(p.effortFor(n, thrifty), u, n)
}

// makeRoom is room when the head is full. It returns -1 if only the segment that is
// being swept has room.
func (p *Partition) makeRoom(e *effort, u use, n int) int {
	q := p.seg.queue(u)
	mayGrow := e.sweeping < 0 // a sweep holds a pointer into the table of segments
	if q.sweep >= 0 && !q.keepAll && p.seg.thriftyRoom(q.sweep) >= n && (e.thrifty || p.relaxed(e)) {
		q.keepAll = true // items were removed since the sweep began to evict
	}
	for {
		if p.seg.roomIn(q.head) >= n {
			return q.head
		}
		if p.seg.roomIn(q.sweep) >= n {
			return q.sweep
		}
		if i, ok := p.seg.open(u); ok {
			return i
		}
		if mayGrow && p.pool.free.Load() >= int64(p.seg.cost()) && p.entitled() && !(e.thrifty && p.pool.low()) && p.grow() {
			continue
		}
		if q.sweep < 0 || !p.seg.all[q.sweep].swept() {
			v, keepAll := p.victim(e, u)
			if v < 0 && mayGrow && p.seg.emptying >= 0 {
				p.seg.emptying = -1 // it is the only one
				continue
			}
			if v < 0 {
				return -1
			}
			if evicts := !keepAll && p.seg.all[v].expires > p.now; evicts && mayGrow {
				// The wrong queue is better than an eviction, and than two segments that stay half empty.
				if other := probation + proven - u; e.thrifty && !e.crossed && p.pool.low() && p.seg.hasRoom(other, n) {
					e.crossed = true
					return p.makeRoom(e, other, n)
				}
				if p.grow() {
					continue
				}
				p.askForMore()
			}
			p.seg.begin(v, u, keepAll)
		}
		p.sweep(e, q.sweep, n, min(maxAhead, p.seg.size/64))
	}
}

// victim chooses the next segment to sweep, for the queue of u or to empty it, and
// reports whether all its records stay.
//
// Without pressure (live bytes below seven eighths of the capacity) it chooses the
// emptiest segment, and nothing is evicted: the emptiest is then at most seven eighths
// full, so the sweep frees an eighth of a segment. So endless overwrites of one key do
// not evict others that fit. The emptiest is also chosen if it is half empty, because it
// is cheap. A thrifty effort takes it if it has any room to speak of. Under pressure victim chooses the oldest segment, from probation while it has
// more than its share and no proven one is idle.
func (p *Partition) victim(e *effort, u use) (v int, keepAll bool) {
	emptiest := -1
	oldest := [2]int{-1, -1}
	for pass := 0; pass < 2 && emptiest < 0; pass++ {
		for i := range p.seg.all[:p.seg.fresh] {
			g := &p.seg.all[i]
			if !g.use.holdsRecords() || i == e.sweeping || i == p.seg.emptying || pass == 0 && p.seg.busy(i, u) {
				continue
			}
			if g.expires <= p.now {
				return i, false // all its records have expired
			}
			if emptiest < 0 || g.live < p.seg.all[emptiest].live {
				emptiest = i
			}
			if o := &oldest[g.use-probation]; *o < 0 || g.seq < p.seg.all[*o].seq {
				*o = i
			}
		}
		if e.sweeping >= 0 {
			break // do not evict others only to keep swept records
		}
	}
	if emptiest < 0 {
		return -1, false
	}
	live, room := int(p.seg.all[emptiest].live), p.seg.thriftyRoom(emptiest)
	thrifty := e.thrifty && (room >= e.need || room > 0 && u == returned)
	if e.copies > 0 && (thrifty || live <= p.seg.size/2 || p.relaxed(e)) {
		e.copies -= live + blockSize
		return emptiest, true
	}
	if u == probation && e.sweeping < 0 && oldest[1] >= 0 && p.seg.all[oldest[1]].seq <= p.split.idle {
		return oldest[1], false
	}
	spare := p.seg.queue(probation).open - p.probationShare()
	if u == probation {
		spare++ // at exactly its share, probation evicts its own
	}
	if spare > 0 && oldest[0] >= 0 || oldest[1] < 0 {
		return oldest[0], false
	}
	return oldest[1], false
}

// relaxed reports whether the partition is without pressure: see victim.
func (p *Partition) relaxed(e *effort) bool { return p.live+e.need <= p.capacity()/8*7 }

// capacity returns how many bytes of records fit.
func (p *Partition) capacity() int { return p.seg.limit * p.seg.size }

// sweep continues through segment v to its end, or until it has room for n bytes and, if
// that is not too much work, for some ahead.
func (p *Partition) sweep(e *effort, v, n, ahead int) {
	g := &p.seg.all[v]
	for g.swept() {
		if room := p.seg.roomIn(v); room >= n+ahead || room >= n && e.records <= 0 {
			break
		}
		p.sweepRecord(e, v, p.seg.queue(g.use).keepAll)
	}
	if !g.swept() {
		p.cleaned++
		p.seg.done(v)
	}
}

// sweepRecord moves or drops the next record of a segment that is being swept.
func (p *Partition) sweepRecord(e *effort, v int, keepAll bool) {
	g := &p.seg.all[v]
	at := v*p.seg.size + int(g.rest)
	r := record(p.mem[at:])
	room := r.room()
	e.records--
	if r[0]&isDead != 0 {
		g.rest += uint32(room)
		return
	}
	e.scans -= room
	expires, size := r.expires(), r.size()
	expired := expires != 0 && expires <= p.now
	to := -1
	if !expired && (keepAll || r.useChance(e.scans > 0 && e.records > 0)) {
		to = p.destination(e, v, size, keepAll)
	}
	// destination may have swept other segments, but not this one.
	g.rest += uint32(room)
	g.live -= uint32(room)
	p.live -= room
	if to >= 0 {
		p.live += size
		p.move(r[:size], at, p.seg.append(to, size, expires))
		p.seg.prefer(to)
		return
	}
	hash := p.hashOf(r.key())
	if expired {
		p.reclaim(r)
	} else {
		p.evict(r)
		p.noteEviction(hash, cmp.Or(g.former, g.use))
	}
	part, slot := p.entryAt(hash, at)
	p.index.remove(slot, part)
	p.versions.release(r)
	p.items--
}

// useChance reports whether a record stays although it could be evicted, and uses up one
// of its chances.
func (r record) useChance(may bool) bool {
	if r.use() == 0 || !may {
		return false
	}
	r[offMarks]-- // the use count is above 0, so the bits above it do not change
	return true
}

// destination returns the segment to which a record of segment v moves if it stays: the
// same one, or a proven one if v is on probation, or another one if v is being emptied.
// It is -1 if there is no room.
func (p *Partition) destination(e *effort, v, size int, keepAll bool) int {
	u := p.seg.all[v].use
	emptied := v == p.seg.emptying
	if !emptied && (u == proven || keepAll) {
		return v
	}
	if !keepAll {
		u = proven
	}
	if head := p.seg.queue(u).head; p.seg.roomIn(head) >= size {
		return head
	}
	inner := *e
	inner.need, inner.sweeping = size, v
	to := p.makeRoom(&inner, u, size)
	e.scans, e.copies, e.records = inner.scans, inner.copies, inner.records
	return to
}

// move moves a live record, without its padding, to another place.
func (p *Partition) move(r record, from, to int) {
	r[offMarks] &^= isPadded
	if to == from {
		return
	}
	part, slot := p.entryAt(p.hashOf(r.key()), from)
	p.index.store(slot, p.index.entry(part, to))
	copy(p.mem[to:], r)
	p.moved += uint64(len(r))
}

// entryAt finds the index entry of a live record.
func (p *Partition) entryAt(hash uint64, at int) (part uint64, slot int) {
	part = p.index.part(hash)
	slot = p.index.slotOf(part, at)
	if slot < 0 {
		panic("memory: a record was stored with a hash that does not match its key")
	}
	return part, slot
}

// eachRecord calls f for each record in a segment, dead ones included, until f returns
// false.
func (p *Partition) eachRecord(i int, f func(at int, r record) bool) bool {
	g := &p.seg.all[i]
	for _, part := range [2][2]uint32{{0, g.tail}, {g.rest, g.end}} {
		for off := int(part[0]); off < int(part[1]); {
			at := i*p.seg.size + off
			r := record(p.mem[at:])
			off += r.room()
			if !f(at, r) {
				return false
			}
		}
	}
	return true
}
