package durable

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/shard"
)

// Records lie in pages of one size, one after the other. Go's allocator would keep each size apart, and never move a record:
//
//	1 Sessions of one size fill the room. 2 Nine in ten expire. 3 The rest hold on to all spans, which no other size can use.
const (
	pageBytes = 256 << 10
	// A larger record has its own allocation, whose memory any size can use again.
	maxInPage = pageBytes / 8
	// A page is sparse if its records take less than this. One that was just filled is not, so compaction ends.
	sparseBelow = pageBytes / 4 * 3
)

// pages has the records of all shards. A page is never written twice: Go's collector frees it after its last record.
type pages struct {
	gaps    atomic.Int64  // the bytes of the pages that no record uses
	wasting chan struct{} // is signalled if compaction is due

	mu      sync.Mutex // the innermost lock
	all     []*page    // by number; 0 is none
	unused  []uint32   // numbers
	current *page
	sparse  map[*page]struct{}
}

type page struct {
	number uint32
	bytes  []byte // of its records so far
	live   int
}

func newPages() pages {
	return pages{wasting: make(chan struct{}, 1), all: []*page{nil}, sparse: make(map[*page]struct{})}
}

// allocate returns a record of zeros for a shard, which is locked. Its capacity may be larger than size.
func (ps *pages) allocate(id shard.ID, size int) record {
	if size > maxInPage {
		return slices.Grow(record(nil), size)[:size]
	}
	slot := (size + 7) &^ 7
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.current == nil || len(ps.current.bytes)+slot > pageBytes {
		ps.beginPage()
	}
	p := ps.current
	start, end := len(p.bytes), len(p.bytes)+slot
	p.bytes = p.bytes[:end]
	p.live += slot
	ps.gaps.Add(int64(-slot))
	r := record(p.bytes[start : start+size : end])
	little.PutUint32(r[atPage:], p.number)
	little.PutUint16(r[atSlot:], uint16(slot))
	little.PutUint16(r[atShard:], uint16(id))
	return r
}

func (ps *pages) beginPage() {
	former := ps.current
	ps.current = &page{number: uint32(len(ps.all)), bytes: make([]byte, 0, pageBytes)}
	if last := len(ps.unused) - 1; last >= 0 {
		ps.current.number, ps.unused = ps.unused[last], ps.unused[:last]
		ps.all[ps.current.number] = ps.current
	} else {
		ps.all = append(ps.all, ps.current)
	}
	ps.gaps.Add(pageBytes)
	if former != nil {
		ps.review(former)
	}
}

// free gives the memory of a record back. It leaves the key of a record readable. Its shard is locked.
func (ps *pages) free(r record) {
	if r.page() == 0 {
		return
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.all[r.page()]
	little.PutUint32(r[atPage:], 0)
	p.live -= cap(r)
	ps.gaps.Add(int64(cap(r)))
	if p != ps.current {
		ps.review(p)
	}
}

// review drops a page that is empty, and notes one that is sparse.
func (ps *pages) review(p *page) {
	switch {
	case p.live == 0:
		ps.all[p.number] = nil
		ps.unused = append(ps.unused, p.number)
		ps.gaps.Add(-pageBytes)
		delete(ps.sparse, p)
	case p.live < sparseBelow:
		ps.sparse[p] = struct{}{}
	}
	if ps.wasteful() {
		signal(ps.wasting)
	}
}

// wasteful tolerates some gaps, because values that end in the order of their creation empty their pages without help.
func (ps *pages) wasteful() bool {
	held := int64(len(ps.all)-1-len(ps.unused)) * pageBytes
	return len(ps.sparse) > 0 && ps.gaps.Load() > held/8+2*pageBytes
}

// toMove appends the records of the emptiest among a few sparse pages, if compaction is due. They have the length of their slots.
func (ps *pages) toMove(records []record) []record {
	const candidates = 8
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if !ps.wasteful() {
		return records
	}
	var emptiest *page
	seen := 0
	for p := range ps.sparse {
		if emptiest == nil || p.live < emptiest.live {
			emptiest = p
		}
		seen++
		if seen == candidates {
			break
		}
	}
	for rest := record(emptiest.bytes); len(rest) > 0; {
		slot := little.Uint16(rest[atSlot:])
		if rest.page() != 0 {
			records = append(records, rest[:slot])
		}
		rest = rest[slot:]
	}
	return records
}

// compact empties sparse pages. A move changes no value, so no backup hears of it.
func (d *Store) compact() {
	var records []record
	for !d.isStopped() {
		records = d.room.pages.toMove(records[:0])
		for _, r := range records {
			d.shards[little.Uint16(r[atShard:])].move(r)
		}
		clear(records)
		if len(records) > 0 {
			continue
		}
		select {
		case <-d.room.pages.wasting:
		case <-d.stopped:
		}
	}
}

// move copies a record to the current page, unless it has been freed meanwhile.
func (s *Shard) move(slot record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slot.page() == 0 || s.store.isStopped() { // Save reads without the lock
		return
	}
	in := s.spaceOf(slot.key())
	old := in.get(slot.key())
	moved := s.store.room.pages.allocate(s.number, len(old))
	copy(moved[atChange:], old[atChange:])
	s.insert(in, moved)
}
