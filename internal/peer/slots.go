package peer

import "time"

// maxSlots is how many calls a connection can have. An id is a slot's number in the low 16 bits
// and a count above them, so a reply finds its call without a map, and a late one finds
// nothing.
const maxSlots = 1 << 16

// Done receives the end of a call: a reply, valid until Done returns, or an error. sent=false
// guarantees that nothing was done.
type Done func(reply []byte, sent bool, err error)

type slot struct {
	id        uint64 // 0 when free
	kind      Kind   // of the reply
	at        uint64 // position of its frame
	deadline  time.Time
	done      Done
	impatient bool // it has a Patience
}

// slots are the calls of a connection without a reply. They grow to max and never shrink.
type slots struct {
	all   []slot
	free  []uint16
	count uint64
	max   int
}

func (s *slots) inFlight() int { return len(s.all) - len(s.free) }

func (s *slots) full() bool { return len(s.free) == 0 && len(s.all) >= s.max }

// allocate returns a free slot; the caller has checked that there is one.
func (s *slots) allocate() *slot {
	var i int
	if n := len(s.free); n > 0 {
		i = int(s.free[n-1])
		s.free = s.free[:n-1]
	} else {
		i = len(s.all)
		s.all = append(s.all, slot{})
	}
	s.count++
	s.all[i].id = s.count<<16 | uint64(i)
	return &s.all[i]
}

// find returns the call with this id, or nil if it has ended.
func (s *slots) find(id uint64) *slot {
	if i := int(id & (maxSlots - 1)); id != 0 && i < len(s.all) && s.all[i].id == id {
		return &s.all[i]
	}
	return nil
}

// release frees a slot and returns its Done.
func (s *slots) release(c *slot) Done {
	d, i := c.done, uint16(c.id)
	*c = slot{}
	s.free = append(s.free, i)
	return d
}
