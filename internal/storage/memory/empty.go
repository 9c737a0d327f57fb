package memory

// This file empties a segment whose memory the index or the traces need, that a large value
// needs (staged.go), or that is to be returned to the system. Each call does one piece,
// because a segment may hold tens of thousands of records. segments.emptying names the
// segment; the segment itself holds the progress, as with a sweep.
//
// The invariant, from vacate to the call that frees it or gives it up:
//
//	a Its records are live: the index refers to each, and only to those in [0, tail)
//	  and [rest, end). Lookups, walks and overwrites in place see no difference.
//	b It takes no new record: it is neither head nor sweep of its queue, so makeRoom does
//	  not find it, and victim never chooses it, so begin does not change that.
//	c It counts as open, in its queue and against the share, and is not free.
//
// Without b, schedule:
//
//	1 A put empties half of segment 7. 2 The next put finds room in front of the
//	remaining records, and stores one there. 3 So do others, as fast as the segment is
//	emptied. 4 The index never gets memory.
//
// Without c, schedule:
//
//	1 A put empties half of segment 7. 2 The next put opens it as an empty one, and writes
//	from its start. 3 That overwrites records that have not moved yet; the index refers to
//	records that are gone.
//
// What may happen to it between two pieces:
//
//	1 Its last record is deleted, overwritten or found expired. 2 It is free like others
//	(see segments.empty). 3 If a put opens it before it is closed, another one is emptied.
//
//	1 The budget grows, or the index shrinks: the segment need not be closed. 2 The next
//	put stops emptying it, half swept. 3 The next sweep of it continues there, as with
//	any interrupted sweep. A put does the same if the partition has no other segment.

// pieceRecords is how many records one call passes to empty a segment, including those
// that make room for them. The call finishes the record it has begun, so it may pass
// some more.
const pieceRecords = 256

// keepToShare does the next piece of closing a segment, if more are open than the
// share has. It may move or evict any record.
func (p *Partition) keepToShare() error {
	s := &p.seg
	if s.opened() <= s.limit {
		if !s.awaited {
			s.emptying = -1
		}
		return nil
	}
	if len(s.free) == 0 {
		p.emptyPiece(true)
	}
	if len(s.free) == 0 {
		return nil
	}
	// The segment is still free, because one lock covers all of this.
	i, _ := s.open(returned)
	return p.returnSegment(i)
}

// returnSegment gives back the memory of a segment. A page that it shares with a neighbour goes when both are returned.
func (p *Partition) returnSegment(i int) error {
	s := &p.seg
	from, to := i*s.size, (i+1)*s.size
	reach := min(s.size, p.pager.pageSize-1)
	if i > 0 && s.all[i-1].use == returned {
		from -= reach
	}
	if i+1 < len(s.all) && s.all[i+1].use == returned {
		to += reach
	}
	return p.pager.giveBack(p.mem[from:to])
}

// emptyPiece empties a piece of the chosen segment, or of a new one.
func (p *Partition) emptyPiece(thrifty bool) {
	s := &p.seg
	e := p.effortFor(s.size, thrifty)
	if s.emptying < 0 {
		v, keepAll := p.victim(e, returned)
		s.vacate(v, keepAll)
	}
	v := s.emptying
	g := &s.all[v]
	// The piece ends while its last record can still get room without an eviction.
	for e.records = pieceRecords; e.records > 0 && e.copies > s.size && g.live > 0; {
		g.restart() // for the records stored before it was chosen
		p.sweepRecord(e, v, s.keepAll)
	}
	if g.live == 0 {
		p.cleaned++
		s.empty(v)
	}
}

// vacate keeps new records out of a segment.
func (s *segments) vacate(i int, keepAll bool) {
	s.queue(s.all[i].use).removeTarget(i)
	s.emptying, s.keepAll = i, keepAll
	s.all[i].restart()
}
