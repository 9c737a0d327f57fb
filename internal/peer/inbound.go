package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/tick"
)

// Handler returns what serves a new connection of another node.
type Handler func(from Hello) Conversation

// Conversation serves the requests of one connection, in their order, from one goroutine. Serve
// must not block: it may reply later.
type Conversation interface {
	Serve(Request, Reply)
	// Close is called once, after the last Serve. Later replies are discarded.
	Close()
}

// Request comes from another node.
type Request struct {
	Kind    Kind
	Payload []byte // valid until Serve returns
	// Read is the same for requests that arrived together, and never 0. When it changes, a
	// reading of the clock is out of date.
	Read uint64
	// Deadline is the caller's, by this node's clock and never late (deadline.go). It is zero if there is none.
	Deadline time.Time
}

// Reply replies to one request, from any goroutine, at any time. Exactly one of its methods
// must be called, once; after the end of the connection it does nothing. A one-way request
// needs no call.
type Reply struct {
	c    *inbound
	id   uint64
	kind Kind
}

// Send sends the result. The parts are sent as one and copied.
func (r Reply) Send(parts ...[]byte) {
	size := payloadLen(parts)
	if size > r.c.l.cfg.MaxPayload {
		r.c.reply(failed, r.id, 1+len(tooLong), []byte{1}, []byte(tooLong))
		return
	}
	r.c.reply(r.kind, r.id, size, parts...)
}

const tooLong = "the reply is too long for a frame; the request was done"

// Moved reports that another node owns the shard and nothing was done.
func (r Reply) Moved() { r.c.reply(moved, r.id, 0) }

// Fail reports why nothing was done.
func (r Reply) Fail(why string) {
	why = why[:min(len(why), maxReason)]
	r.c.reply(failed, r.id, 1+len(why), []byte{0}, []byte(why))
}

// Reading from a node pauses while this much is outstanding: bytes that it does not take, or
// requests without a reply.
const (
	maxReplyBytes = 256 << 10
	maxReplies    = 2 * maxSlots

	// writeAtOnce is how much output starts a write while more requests are ready.
	writeAtOnce = 64 << 10
)

// inbound is one connection from another node.
type inbound struct {
	l      *Listener
	nc     net.Conn
	from   Hello
	direct *rawWriter
	done   chan struct{}
	room   chan struct{} // signals a reply or a write; capacity 1

	mu struct {
		sync.Mutex
		out   outbox
		owed  int // replies
		down  bool
		stuck bool // the reader waits for room
		reads bool // the reader has more requests, and calls writeNow when it has none
	}

	in     frames
	chunks atomic.Uint64

	// Only for Listener.watch.
	seen struct {
		reads uint64
		at    time.Time
	}
}

func newInbound(l *Listener, nc net.Conn, from Hello) *inbound {
	c := &inbound{l: l, nc: nc, direct: newRawWriter(nc), from: from, done: make(chan struct{}), room: make(chan struct{}, 1)}
	c.mu.out = newOutbox()
	c.in.src, c.in.max = nc, l.cfg.MaxReceived
	if from.Joining() {
		c.in.max = l.cfg.MaxPayload
	}
	c.seen.at = time.Now()
	return c
}

func (c *inbound) run(h Handler, t *laneTurn) {
	c.l.mu.Lock()
	c.l.mu.conns[c.nc] = c
	c.l.mu.Unlock()
	flushed := make(chan struct{})
	go func() {
		defer close(flushed)
		c.flush()
	}()
	var err error
	if t.wait(c.end, c.l.done) {
		conv := h(c.from)
		err = c.read(conv)
		c.end()
		conv.Close()
		t.finish()
	}
	c.end()
	<-flushed
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		c.l.refused(c.nc, fmt.Errorf("connection of %s closed: %w", c.from.Node, err))
	}
}

func (c *inbound) read(conv Conversation) error {
	var now int64 // after the last read
	var read uint64
	for {
		if !c.in.ready() {
			c.writeNow()
		}
		f, err := c.in.next()
		if err != nil {
			return err
		}
		if f.deadline != 0 && f.read != read {
			now, read = c.l.clock(), f.read
		}
		switch {
		case f.kind == cancelled:
			continue
		case f.kind == ping:
			c.mu.Lock()
			if !c.mu.down {
				c.mu.out.add(ping|replyBit, 0, 0, clockLen, binary.BigEndian.AppendUint64(nil, uint64(c.l.clock())))
			}
			c.mu.Unlock()
			c.mu.out.wakeFlusher()
			continue
		case f.kind >= replyBit:
			return fmt.Errorf("%w: kind %#x is not a request", errFrame, byte(f.kind))
		}
		r := Reply{c: c, id: f.id, kind: f.kind | replyBit}
		if f.id != 0 && !c.countReply() {
			return nil
		}
		switch {
		case f.deadline != 0 && now >= f.deadline:
			r.Fail("the deadline had passed when the request was read")
		case f.kind >= kinds:
			r.Fail("this node does not know such a request: run the same release on all nodes")
		case c.from.Joining() && !f.kind.forJoining():
			r.Fail(c.from.Node + " has not joined the cluster yet")
		default:
			conv.Serve(Request{Kind: f.kind, Payload: f.payload, Read: f.read, Deadline: c.l.timeOf(f.deadline)}, r)
		}
	}
}

// countReply counts a reply that is due, and waits while too many, or too many bytes, are
// outstanding. It returns false when the connection has ended.
func (c *inbound) countReply() bool {
	c.mu.Lock()
	c.mu.owed++
	for !c.mu.down && (c.mu.out.waiting() > maxReplyBytes || c.mu.owed > maxReplies) {
		c.mu.stuck, c.mu.reads = true, false
		c.mu.Unlock()
		c.mu.out.wakeFlusher()
		select {
		case <-c.room:
		case <-c.done:
		}
		c.mu.Lock()
	}
	c.mu.stuck, c.mu.reads = false, true
	down := c.mu.down
	c.mu.Unlock()
	return !down
}

func (c *inbound) reply(k Kind, id uint64, size int, parts ...[]byte) {
	if id == 0 {
		return
	}
	c.mu.Lock()
	if c.mu.down {
		c.mu.Unlock()
		return
	}
	c.mu.owed--
	c.mu.out.add(k, id, 0, size, parts...)
	stuck, later := c.mu.stuck, c.mu.reads && len(c.mu.out.buf) < writeAtOnce
	c.mu.Unlock()
	if !later {
		c.mu.out.wakeFlusher()
	}
	if stuck {
		c.signalRoom()
	}
}

func (c *inbound) signalRoom() {
	select {
	case c.room <- struct{}{}:
	default:
	}
}

func (c *inbound) flush() {
	if c.mu.out.flush(c.nc, &c.mu, &c.mu.down, c.done, c.l.cfg.times.write, &c.chunks, c.signalRoom) != nil {
		c.end()
	}
}

func (c *inbound) writeNow() {
	c.mu.Lock()
	c.mu.reads = false
	c.mu.Unlock()
	c.mu.out.writeNow(&c.mu, &c.mu.down, &c.direct)
}

func (c *inbound) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.down {
		return
	}
	c.mu.down = true
	close(c.done)
	_ = c.nc.Close()
}

// watch closes connections that stop within a frame or are idle for so long that the other node
// must be gone: a Pool closes idle ones much earlier.
func (l *Listener) watch() {
	for {
		select {
		case <-l.done:
			return
		case now := <-time.After(tick.Next(l.cfg.times.tick)):
			l.mu.Lock()
			for _, c := range l.mu.conns {
				if c != nil {
					c.checkHealth(now)
				}
			}
			l.mu.Unlock()
		}
	}
}

func (c *inbound) checkHealth(now time.Time) {
	phase, reads := c.in.phase.Load(), c.in.reads.Load()
	if phase == phaseBusy || reads != c.seen.reads {
		c.seen.reads, c.seen.at = reads, now
		return
	}
	limit := 3 * c.l.cfg.times.idle
	if phase == phasePart {
		limit = c.l.cfg.times.frame
	}
	if now.Sub(c.seen.at) >= limit {
		_ = c.nc.Close()
	}
}
