package memory

import "math"

type use uint8

const (
	unused    use = iota // free, or never opened
	returned             // returned to the system: the budget became smaller, or the index larger
	probation            // holds records that are new or were never read
	proven               // holds records that were read on probation, or stored again soon
)

func (u use) holdsRecords() bool { return u >= probation }

// segment describes one segment of a partition. Its records lie in [0, tail) without
// gaps. During a sweep, the records that it has not reached yet lie in [rest, end), and
// new ones go in between.
type segment struct {
	tail, live uint32 // bytes; live counts the rooms of records that are not dead
	rest, end  uint32 // equal unless the segment is being swept
	use        use
	former     use    // of the records in [rest, end), if the sweep has changed it
	seq        uint64 // order of filling: the smallest is the oldest
	expires    int64  // now-time at which all its records have expired; MaxInt64 = never
	keptExpiry int64  // the same without those in [rest, end)

	largest     uint32 // no record has more room
	keptLargest uint32 // the same without those in [rest, end)
}

func (g *segment) swept() bool { return g.rest < g.end }

// queue says which segments of one use take new records.
type queue struct {
	head    int  // takes new records, until one does not fit; -1 is none
	sweep   int  // the current or last one to be swept, which takes records too; -1 is none
	keepAll bool // the sweep evicts nothing
	open    int  // number of segments
}

// segments allocates room for records. A segment becomes free with its last live record.
type segments struct {
	all      []segment
	size     int
	limit    int      // how many may be open; at least 1. After the share shrinks, more are open for a while
	free     []uint32 // opened before and empty now; taken first, as their memory is resident
	returned []uint32 // returned to the system
	fresh    int      // segments from here on were never opened
	queues   [2]queue // of probation and of proven
	seq      uint64

	emptying int  // the segment that is being emptied, see empty.go; -1 is none
	keepAll  bool // emptying it evicts nothing
	awaited  bool // a large value needs the emptied segment
}

func (s *segments) init(size int) {
	s.size, s.limit = size, 1
	s.emptying = -1
	s.queues = [2]queue{{head: -1, sweep: -1}, {head: -1, sweep: -1}}
}

func (s *segments) queue(u use) *queue { return &s.queues[u-probation] }

// opened returns how many segments may have taken memory.
func (s *segments) opened() int { return s.fresh - len(s.returned) }

// cost returns what one segment takes of the budget.
func (s *segments) cost() int { return s.size + perSegmentBytes }

// thriftyRoom returns the room that a thrifty sweep gains in a segment, or 0 if that would move over 31 bytes for each.
func (s *segments) thriftyRoom(i int) int {
	if room := s.size - int(s.all[i].live); room >= s.size/32 {
		return room
	}
	return 0
}

// hasRoom reports whether a queue can take n bytes in its head, or by compacting the segment that it sweeps.
func (s *segments) hasRoom(u use, n int) bool {
	q := s.queue(u)
	return s.roomIn(q.head) >= n || q.sweep >= 0 && s.thriftyRoom(q.sweep) >= n
}

// prepareSpare reports whether the records fit into one segment less, and if so makes all room usable for that. The
// emptiest segment would go. Its records may have to pass over gaps that are smaller than its largest, so those do not count.
func (s *segments) prepareSpare() bool {
	if s.opened() < s.limit || len(s.free) > 0 {
		return true
	}
	var emptiest *segment
	for i := range s.all[:s.fresh] {
		if g := &s.all[i]; g.use.holdsRecords() && (emptiest == nil || g.live < emptiest.live) {
			emptiest = g
		}
	}
	room, record := 0, max(1, int(emptiest.largest))
	for i := range s.all[:s.fresh] {
		if g := &s.all[i]; g.use.holdsRecords() && g != emptiest {
			room += s.thriftyRoom(i) / record * record
		}
	}
	if room < int(emptiest.live)+s.size/4 { // the margin is for the next puts
		return false
	}
	s.stopFilling()
	return true
}

func (s *segments) roomIn(i int) int {
	switch {
	case i < 0:
		return 0
	case s.all[i].swept():
		return int(s.all[i].rest - s.all[i].tail)
	}
	return s.size - int(s.all[i].tail)
}

// open assigns an empty segment to a use, if there is one.
func (s *segments) open(u use) (int, bool) {
	var i int
	switch {
	case len(s.free) > 0:
		i = int(s.free[len(s.free)-1])
		s.free = s.free[:len(s.free)-1]
	case s.opened() >= s.limit:
		return 0, false
	case len(s.returned) > 0:
		i = int(s.returned[len(s.returned)-1])
		s.returned = s.returned[:len(s.returned)-1]
	default:
		i = s.fresh
		s.fresh++
	}
	s.seq++
	s.all[i] = segment{use: u, seq: s.seq}
	if u == returned {
		s.returned = append(s.returned, uint32(i))
	} else {
		s.queue(u).open++
	}
	return i, true
}

// busy reports whether a segment cannot be swept next for a use, because another use
// stores records there. The head of this use can be swept, as it is full.
func (s *segments) busy(i int, u use) bool {
	for j := range s.queues {
		if q := &s.queues[j]; u != probation+use(j) && (q.head == i || q.sweep == i && s.all[i].swept()) {
			return true
		}
	}
	return false
}

// stopFilling closes the segments that the queues are filling or sweeping. A segment that is being filled has room only for its own
// queue, and cannot be emptied. In a small partition, these segments have most of the room.
func (s *segments) stopFilling() {
	for i := range s.queues {
		q := &s.queues[i]
		head := q.head
		q.head, q.sweep = -1, -1
		if head >= 0 {
			s.freeIfEmpty(head)
		}
	}
}

// removeTarget keeps new records out of a segment.
func (q *queue) removeTarget(i int) {
	if q.head == i {
		q.head = -1
	}
	if q.sweep == i {
		q.sweep = -1
	}
}

// begin starts to sweep a segment for the queue of its own or another use.
func (s *segments) begin(i int, u use, keepAll bool) {
	g := &s.all[i]
	from, to := s.queue(g.use), s.queue(u)
	from.open--
	to.open++
	if from != to {
		from.removeTarget(i)
		g.former = g.use
	}
	s.seq++
	g.use, g.seq = u, s.seq
	g.restart()
	to.sweep, to.keepAll = i, keepAll
}

// restart begins a sweep at the first record, unless another one has not ended yet.
func (g *segment) restart() {
	if !g.swept() {
		g.rest, g.end, g.tail, g.keptExpiry, g.keptLargest = 0, g.tail, 0, 0, 0
	}
}

// done ends the sweep of a segment.
func (s *segments) done(i int) {
	g := &s.all[i]
	g.rest, g.end, g.expires, g.largest = 0, 0, g.keptExpiry, g.keptLargest
	g.former = unused
	if g.live == 0 {
		s.empty(i)
	} else {
		s.prefer(i)
	}
}

// append reserves room for a record in segment i, which has enough, and returns its location.
func (s *segments) append(i, room int, expires int64) int {
	g := &s.all[i]
	at := i*s.size + int(g.tail)
	g.tail += uint32(room)
	g.live += uint32(room)
	g.largest, g.keptLargest = max(g.largest, uint32(room)), max(g.keptLargest, uint32(room))
	g.extendExpiry(expires)
	return at
}

// extendExpiry updates the segment for a record with an expiry time; 0 is never.
func (g *segment) extendExpiry(expires int64) {
	if expires == 0 {
		expires = math.MaxInt64
	}
	g.expires, g.keptExpiry = max(g.expires, expires), max(g.keptExpiry, expires)
}

func (s *segments) of(at int) int { return at / s.size }

// release subtracts the room of a dead record.
func (s *segments) release(at, room int) {
	i := s.of(at)
	s.all[i].live -= uint32(room)
	s.freeIfEmpty(i)
}

func (s *segments) freeIfEmpty(i int) {
	if s.all[i].live == 0 {
		s.empty(i)
	}
}

// empty frees a segment without live records. A head stays the head, and is filled from
// its start.
func (s *segments) empty(i int) {
	g := &s.all[i]
	q := s.queue(g.use)
	if q.sweep == i {
		q.sweep = -1
	}
	if s.emptying == i {
		s.emptying = -1
	}
	if q.head == i {
		*g = segment{use: g.use, seq: g.seq}
		return
	}
	q.open--
	*g = segment{}
	s.free = append(s.free, uint32(i))
}

// prefer makes segment i the head of its queue if it has more room than the head. So a
// large record that needed its own segment does not waste the rest of the former head. (A
// former head is never empty: an empty one has all its room and is not replaced.)
func (s *segments) prefer(i int) {
	if q := s.queue(s.all[i].use); s.roomIn(i) > s.roomIn(q.head) {
		q.head = i
	}
}
