package reply

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/buffers"
)

// Queue is the order of a connection's replies. Most replies are written straight from the
// batch in which they were composed. A reply that has to wait reserves a slot, and the replies
// behind it are kept until it is filled.
//
//	written │ ready bytes │ slot (waits) bytes behind it │ slot (done) bytes │ …
//
// The connection's own thread appends replies and reserves slots. Any thread may fill a slot.
// It may hold a bucket's lock and therefore must not block: filling only marks the slot and, if
// replies became ready and no thread is writing, calls Outlet.Write.
//
// INVARIANT: at most one thread writes to the connection at a time.
type Queue struct {
	// Unread calls the function Unread for the connection. It is nil without a socket.
	Unread func() int
	// Readable does the same for the function Readable.
	Readable func() bool
	// Kill closes the connection without further replies, and does not block. It is nil without a socket.
	Kill func()
	// StallTimeout is how long the client may read nothing.
	StallTimeout time.Duration
	// Written grows with the writes that may have had to wait for the client.
	Written atomic.Int64

	neverCaughtUp atomic.Bool // see AwaitRoom

	outlet  Outlet
	maxHeld int     // most bytes kept behind a slot or for a slow client
	budget  *Budget // counts everything that is kept here

	mu          sync.Mutex
	ready       []byte
	first, last *Slot
	open        int // slots reserved and not written yet
	held        int // bytes behind first
	writing     bool
	changed     *sync.Cond // see AwaitTurn; nil before its first call
	dropped     bool
	err         error // of the first write that failed; nothing is written after it
}

// Outlet is the transport of a connection, as its queue sees it. Neither method may
// block.
type Outlet interface {
	// Write starts writing the replies that are ready. The queue is marked as being
	// written until the outlet collects them.
	Write()
	// Settled is called under the queue's lock when no reply waits any more.
	Settled()
}

// Cancelled is the reply to a parked read whose client sends no more requests.
const Cancelled = "SERVER_ERROR unavailable: the connection was closed during the wait; nothing was done\r\n"

// Slot is a place in the order of replies.
type Slot struct {
	// Cancel is called when the client will not read the reply, to end a parked read. It is nil
	// for other late replies, which are always filled.
	Cancel func()
	// Owner is called when the slot has left its queue. It may be nil.
	Owner SlotOwner

	queue  *Queue
	reply  []byte
	behind []byte // replies that follow it
	done   bool
	next   *Slot
}

// SlotOwner uses the memory of a slot again after the queue. Release is called under the
// queue's lock.
type SlotOwner interface{ Release() }

// Init prepares an empty queue. It keeps at most maxHeld bytes for its client.
func (q *Queue) Init(outlet Outlet, maxHeld int, budget *Budget) {
	q.outlet, q.maxHeld, q.budget = outlet, maxHeld, budget
}

// Place gives a slot the next place, behind the batch composed so far, which is copied.
// It is called by the connection's thread.
func (q *Queue) Place(s *Slot, batch []byte) {
	s.queue = q
	q.mu.Lock()
	s.done = q.dropped
	if s.done {
		q.mu.Unlock()
		return
	}
	q.append(batch)
	if q.last == nil {
		q.first = s
	} else {
		q.last.next = s
	}
	q.last = s
	q.open++
	q.budget.Add(SlotCost)
	q.mu.Unlock()
}

// append adds replies at the end of the queue.
func (q *Queue) append(batch []byte) {
	q.budget.Add(len(batch))
	if q.last == nil {
		q.ready = buffers.Append(q.ready, batch)
		return
	}
	q.last.behind = append(q.last.behind, batch...)
	q.held += len(batch)
}

// Fill completes a slot with a reply that the slot may keep. It never blocks.
func (s *Slot) Fill(reply []byte) { s.fill(reply, true, true) }

// Abort gives a slot up without a reply, in place of Fill. Neither this reply nor a later one may leave, so the connection is closed.
func (s *Slot) Abort() {
	if s.queue.Kill != nil {
		s.queue.Kill()
	}
}

// FillCopy is Fill for a reply whose memory the caller uses again. It returns false if the
// client has disconnected.
func (s *Slot) FillCopy(reply []byte) bool { return s.fill(reply, false, true) }

func (s *Slot) fill(reply []byte, own, last bool) bool {
	q := s.queue
	q.mu.Lock()
	if s.done { // its client has disconnected
		q.mu.Unlock()
		return false
	}
	if len(s.reply) == 0 && (own || s == q.first) {
		s.reply = reply
	} else {
		s.reply = append(s.reply, reply...)
	}
	s.done = last
	q.held += len(reply)
	q.budget.Add(len(reply))
	q.advance()
	start := len(q.ready) > 0 && !q.writing && q.err == nil
	if start {
		q.writing = true
	}
	q.mu.Unlock()
	if start {
		q.outlet.Write()
	}
	return true
}

// advance makes the replies ready that nothing holds up any more.
func (q *Queue) advance() {
	q.wakeStreams()
	for f := q.first; f != nil; f = q.first {
		q.ready = buffers.Append(q.ready, f.reply)
		q.held -= len(f.reply)
		f.reply = nil
		if !f.done {
			return
		}
		q.ready = buffers.Append(q.ready, f.behind)
		q.held -= len(f.behind)
		q.first = f.next
		q.open--
		q.budget.Add(-SlotCost)
		if f.Owner != nil {
			f.Owner.Release()
		}
	}
	q.last = nil
	q.outlet.Settled()
}

// Crowded reports whether the queue has no room for a reply of n bytes.
func (s *Slot) Crowded(n int) bool { return s.queue.crowded(n) }

// Notify calls Outlet.Settled although replies may still wait.
func (q *Queue) Notify() {
	q.mu.Lock()
	q.outlet.Settled()
	q.mu.Unlock()
}

// Notify is that of the slot's queue.
func (s *Slot) Notify() { s.queue.Notify() }

// Collect removes and returns the replies that are ready, for an outlet that never blocks, and ends the writing that Outlet.Write
// began.
//
// The batch goes behind the replies that wait. If none does, it is returned as rest and
// can be written after ready. While the client does not take what was written before
// (blocked), everything stays in the queue, where it counts as unread.
//
// spare returns an empty buffer for the replies that become ready next. waits is
// whether the next batch has to pass through the queue as well.
func (q *Queue) Collect(batch []byte, blocked bool, spare func() []byte) (ready, rest []byte, waits bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.first != nil || blocked {
		q.append(batch)
		batch = nil
	}
	if !blocked {
		ready = q.ready
		q.ready, q.writing = nil, false
		q.wakeStreams()
		if q.first != nil {
			q.ready = spare()
		}
	}
	return ready, batch, q.first != nil || blocked
}

// crowded reports whether n bytes more would exceed what is kept for one client, or
// whether the connections together keep too much already. A small reply is never too
// much: the number of replies that may wait is bounded as well.
func (q *Queue) crowded(n int) bool {
	const small = 4 << 10
	if n <= small {
		return false
	}
	if q.budget.Spent() {
		return true // many clients with one reply each also use up the budget
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.held+len(q.ready)+n > q.maxHeld
}

// Load returns how many replies wait and how many bytes are kept.
func (q *Queue) Load() (open, held int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.open, q.held + len(q.ready)
}

// BehindParked returns how many bytes are kept behind a parked read, whose length the client has chosen.
func (q *Queue) BehindParked() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.first == nil || q.first.Cancel == nil {
		return 0
	}
	return q.held
}

// Waits reports whether a reply is still to be written.
func (q *Queue) Waits() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.first != nil || q.writing || len(q.ready) > 0
}

// Drop removes all replies after the connection was closed. Later fills are ignored.
func (q *Queue) Drop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.drop()
}

func (q *Queue) drop() {
	kept := len(q.ready) + q.held + q.open*SlotCost
	for s := q.first; s != nil; s = s.next {
		s.done = true
	}
	q.budget.Add(-kept)
	q.ready, q.held, q.open = nil, 0, 0
	q.first, q.last, q.dropped = nil, nil, true
	q.wakeStreams()
	if q.err == nil {
		q.err = net.ErrClosed
	}
}

// Abandon cancels the parked reads. Each still gets a reply in its place, because the client
// may have half-closed the connection:
//
//	1 Client C sends `lg a v w60000`, `lg b v`, and half-closes. 2 The wait for a is cancelled. 3 Without a
//	reply for a, C would take the value of b for that of a.
func (q *Queue) Abandon() {
	q.mu.Lock()
	var waiting []*Slot
	for s := q.first; s != nil; s = s.next {
		if !s.done && s.Cancel != nil {
			waiting = append(waiting, s)
		}
	}
	q.mu.Unlock()
	for _, s := range waiting {
		s.Cancel()
		s.Fill([]byte(Cancelled))
	}
}

// Failed returns why replies could not be written, or nil.
func (q *Queue) Failed() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.err
}
