package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// conn is one connection of a lane. It takes calls before it is established; they wait in the
// outbox.
//
// Why "not sent" is certain:
//
//	1 Call A is added to the outbox at position p.
//	2 The flusher gives the outbox to the kernel, under the lock: base > p.
//	3 The deadline of A passes: p < base, so A fails with "sent".
//
//	1 As above.
//	2 The deadline of A passes, under the lock: p >= base, so the frame's kind is overwritten
//	  and A fails with "not sent".
//	3 The flusher writes a frame that the other side skips.
//
// Done is never called under the lock: it may make the next call.
type conn struct {
	lane   *lane
	number uint64 // counts the lane's connections
	cfg    *Config
	done   chan struct{} // closed when it is down

	mu struct {
		sync.Mutex
		out     outbox
		slots   slots
		nc      net.Conn    // nil until the handshake is done
		clock   clockSample // zero until then
		down    bool
		timer   *time.Timer // fires at alarm
		alarm   time.Time   // never after the first deadline; zero: not set
		silence silence
	}

	direct *rawWriter // set with nc, under mu; used by the current writer of the outbox
	in     frames
	chunks atomic.Uint64 // written

	// Only for Pool.watch.
	seen struct {
		life, end       uint64
		heardAt, usedAt time.Time
		usedEnd         uint64
	}
}

func newConn(l *lane, number uint64, now time.Time) *conn {
	c := &conn{lane: l, number: number, cfg: &l.pool.cfg, done: make(chan struct{})}
	c.mu.out = newOutbox()
	c.mu.slots.max = c.cfg.MaxCalls
	c.mu.timer = time.AfterFunc(time.Hour, c.expire)
	c.mu.timer.Stop()
	c.seen.heardAt, c.seen.usedAt = now, now
	return c
}

// submit accepts the call or returns an error. errDown means that another connection may take
// it.
func (c *conn) submit(call *Call, size int) error {
	c.mu.Lock()
	switch {
	case c.mu.down:
		c.mu.Unlock()
		return errDown
	case c.mu.out.waiting()+frameHead+deadlineLen+size > c.cfg.MaxWaiting:
		c.mu.Unlock()
		return c.lane.errBytes
	case call.Done != nil && c.mu.slots.full():
		c.mu.Unlock()
		return c.lane.errCalls
	case call.Patience > 0 && c.silentLocked():
		c.mu.Unlock()
		return c.lane.errDeadline
	}
	if call.Done == nil {
		c.mu.out.add(call.Kind, 0, c.mu.clock.deadline(call.Deadline), size, call.Payload...)
	} else {
		s := c.mu.slots.allocate()
		s.kind, s.deadline, s.done = call.Kind|replyBit, call.Deadline, call.Done
		s.at = c.mu.out.add(call.Kind, s.id, c.mu.clock.deadline(call.Deadline), size, call.Payload...)
		c.setTimerLocked(call.Deadline)
		s.impatient = call.Patience > 0
		if s.impatient {
			c.watchSilenceLocked(call.Patience)
		}
	}
	c.mu.Unlock()
	if call.Batch != nil {
		call.Batch.add(c)
	} else {
		c.mu.out.wakeFlusher()
	}
	return nil
}

// setTimerLocked makes the timer fire at the deadline if it would fire later. Most calls find
// it set for an older one, so a call costs no timer.
func (c *conn) setTimerLocked(deadline time.Time) {
	if c.mu.alarm.IsZero() || deadline.Before(c.mu.alarm) {
		c.mu.alarm = deadline
		c.mu.timer.Reset(time.Until(deadline))
	}
}

type endedCall struct {
	done Done
	sent bool
}

// expire fails the calls whose deadline has passed, or whose patience has ended.
func (c *conn) expire() {
	now := time.Now()
	var over []endedCall
	c.mu.Lock()
	if c.mu.down {
		c.mu.Unlock()
		return
	}
	c.mu.alarm = time.Time{}
	var first time.Time
	silent := c.silentLocked()
	for i := range c.mu.slots.all {
		s := &c.mu.slots.all[i]
		switch {
		case s.id == 0:
		case !s.deadline.After(now), s.impatient && silent:
			sent := !c.mu.out.cancel(s.at)
			over = append(over, endedCall{done: c.mu.slots.release(s), sent: sent})
		case first.IsZero() || s.deadline.Before(first):
			first = s.deadline
		}
	}
	if !first.IsZero() {
		c.setTimerLocked(first)
	}
	c.mu.Unlock()
	for _, e := range over {
		e.done(nil, e.sent, c.lane.errDeadline)
	}
}

// fail closes the connection and fails all its calls.
func (c *conn) fail(err error) {
	var over []endedCall
	c.mu.Lock()
	if c.mu.down {
		c.mu.Unlock()
		return
	}
	for i := range c.mu.slots.all {
		if s := &c.mu.slots.all[i]; s.id != 0 {
			sent := s.at < c.mu.out.base
			over = append(over, endedCall{done: c.mu.slots.release(s), sent: sent})
		}
	}
	c.closeLocked()
	c.mu.Unlock()
	for _, e := range over {
		e.done(nil, e.sent, err)
	}
}

// closeIdle closes the connection if it has no calls, and reports whether it did.
func (c *conn) closeIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.down || c.mu.slots.inFlight() > 0 || c.mu.out.waiting() > 0 {
		return false
	}
	c.closeLocked()
	return true
}

func (c *conn) isDown() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

func (c *conn) closeLocked() {
	c.mu.down = true
	c.mu.timer.Stop()
	close(c.done)
	if c.mu.nc != nil {
		_ = c.mu.nc.Close()
	}
}

// run establishes the connection, then reads.
func (c *conn) run() {
	nc, err := c.open()
	if err != nil {
		c.lane.failed(c, unreachableError{err})
		return
	}
	flushed := make(chan struct{})
	go func() {
		defer close(flushed)
		c.flush(nc)
	}()
	c.lane.failed(c, c.read(nc))
	<-flushed
}

// unreachableError is an ErrUnreachable with the cause.
type unreachableError struct{ error }

func (unreachableError) Is(target error) bool { return target == ErrUnreachable }
func (u unreachableError) Unwrap() error      { return u.error }

func (c *conn) open() (net.Conn, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { // cancels the dial when the pool closes
		select {
		case <-c.done:
			cancel()
		case <-ctx.Done():
		}
	}()
	addr, ok := c.cfg.Address(c.lane.node)
	if !ok {
		return nil, fmt.Errorf("the address of %s is unknown", c.lane.node)
	}
	nc, theirs, err := c.cfg.connect(ctx, addr, peerFrames, c.lane.node, connID{c.lane.id, c.number})
	if err != nil {
		return nil, fmt.Errorf("reach %s at %s: %w", c.lane.node, addr, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.down {
		_ = nc.Close()
		return nil, ErrClosed
	}
	c.mu.nc, c.direct = nc, newRawWriter(nc)
	c.chunks.Add(1) // the handshake is a sign of life
	c.setDeadlinesLocked(theirs.clock)
	return nc, nil
}

func (c *conn) flush(nc net.Conn) {
	if err := c.mu.out.flush(nc, &c.mu, &c.mu.down, c.done, c.cfg.times.write, &c.chunks, nil); err != nil {
		c.lane.failed(c, fmt.Errorf("connection to %s lost: %w", c.lane.node, err))
	}
}

func (c *conn) writeNow() { c.mu.out.writeNow(&c.mu, &c.mu.down, &c.direct) }

func (c *conn) read(nc net.Conn) error {
	c.in.src, c.in.max = nc, c.cfg.MaxReceived
	for {
		f, err := c.in.next()
		if err != nil {
			return fmt.Errorf("connection to %s lost: %w", c.lane.node, unexpectedEOF(err))
		}
		if err := c.take(f); err != nil {
			return fmt.Errorf("connection to %s closed: %w", c.lane.node, err)
		}
	}
}

// take passes a reply to its call. A reply without one came after the deadline.
func (c *conn) take(f frame) error {
	if f.kind&replyBit == 0 {
		return fmt.Errorf("%w: kind %#x is not a reply", errFrame, byte(f.kind))
	}
	if f.kind == ping|replyBit {
		c.addClockSample(f.payload)
		return nil
	}
	c.mu.Lock()
	s := c.mu.slots.find(f.id)
	if s == nil {
		c.mu.Unlock()
		return nil
	}
	if s.kind != f.kind && f.kind != moved && f.kind != failed || s.at >= c.mu.out.base {
		c.mu.Unlock()
		return fmt.Errorf("%w: unexpected reply of kind %#x", errFrame, byte(f.kind))
	}
	done := c.mu.slots.release(s)
	c.mu.Unlock()
	switch f.kind {
	case moved:
		done(nil, false, ErrMoved)
	case failed:
		if len(f.payload) == 0 {
			done(nil, true, errors.New(c.lane.node+" failed without a reason"))
			break
		}
		done(nil, f.payload[0] != 0, fmt.Errorf("%s: %s", c.lane.node, printable(f.payload[1:])))
	default:
		done(f.payload, true, nil)
	}
	return nil
}
