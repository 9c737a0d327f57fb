package peer

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/tick"
)

// Why a call was refused or failed. All but ErrDeadline mean that nothing was done. After
// ErrDeadline or a lost connection, sent tells whether something may have been done.
var (
	ErrMoved       = errors.New("another node owns it")
	ErrBusy        = errors.New("too many requests wait for this node")
	ErrDeadline    = errors.New("no reply before the deadline")
	ErrUnreachable = errors.New("node is not reachable")
	ErrTooLong     = errors.New("too long for a frame")
	ErrClosed      = errors.New("connections between nodes are closed")

	errDown   = errors.New("down")
	errSilent = errors.New("no data from the other node")
)

// Call is a request to another node.
type Call struct {
	Node string
	// Lane selects the connection. Requests with the same lane are sent in the order of their
	// Call, and are served in that order or not at all, even after a lost connection
	// (lane_order.go). Replies come in any order.
	Lane int
	Kind Kind
	// Deadline is when the call fails with ErrDeadline; the request is not served later
	// (deadline.go). Required unless Done is nil.
	Deadline time.Time
	// Patience, if not 0, ends the call earlier if the node sends nothing at all for so long: see patience.go.
	Patience time.Duration
	// Payload is sent as one piece; it is copied before Call returns.
	Payload [][]byte
	// Done is called once, from another goroutine. It must not block, as other replies of the
	// lane wait, but it may use Call. If it is nil there is no reply and no error.
	Done Done
	// Batch, if not nil, delays the call until its Flush.
	Batch *Batch
}

// These lanes share their connections with no other lane.
const (
	LaneHeld    = math.MinInt + iota // requests that may wait for seconds, and so could use up Config.MaxCalls
	LaneBackups                      // the changes for which those requests wait
)

// Pool keeps connections to other nodes and opens them when they are needed.
type Pool struct {
	cfg   Config
	lanes atomic.Pointer[map[string][]*lane] // replaced under mu, read without it

	mu struct {
		sync.Mutex
		closed bool
		conns  map[*conn]struct{} // with a running goroutine
	}
	done chan struct{}
	wg   sync.WaitGroup
}

// NewPool returns a pool without connections. Close ends it.
func NewPool(cfg Config) *Pool {
	p := &Pool{cfg: cfg.withDefaults(), done: make(chan struct{})}
	p.lanes.Store(&map[string][]*lane{})
	p.mu.conns = map[*conn]struct{}{}
	p.wg.Go(p.watch)
	return p
}

// Call sends a request. It never blocks on the network. After an error nothing was sent, and
// Done is not called.
func (p *Pool) Call(call Call) error {
	size := payloadLen(call.Payload)
	if size > p.cfg.MaxPayload {
		return fmt.Errorf("%w: %d bytes, at most %d", ErrTooLong, size, p.cfg.MaxPayload)
	}
	lanes, ok := (*p.lanes.Load())[call.Node]
	if !ok {
		lanes = p.add(call.Node)
	}
	lane := int(uint(call.Lane) % uint(p.cfg.Lanes))
	if call.Lane <= LaneBackups {
		lane = p.cfg.Lanes + call.Lane - LaneHeld
	}
	return lanes[lane].call(&call, size)
}

func (p *Pool) add(node string) []*lane {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := *p.lanes.Load()
	if lanes, ok := old[node]; ok {
		return lanes
	}
	lanes := make([]*lane, p.cfg.Lanes+2) // with LaneHeld and LaneBackups
	for i := range lanes {
		lanes[i] = newLane(p, node)
	}
	next := maps.Clone(old)
	next[node] = lanes
	p.lanes.Store(&next)
	return lanes
}

// start runs a connection. It returns false after Close.
func (p *Pool) start(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		return false
	}
	p.mu.conns[c] = struct{}{}
	p.wg.Go(func() {
		c.run()
		p.mu.Lock()
		delete(p.mu.conns, c)
		p.mu.Unlock()
	})
	return true
}

func (p *Pool) closed() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Close fails all calls and waits until every Done has returned; a Done must not call it.
func (p *Pool) Close() {
	p.mu.Lock()
	if p.mu.closed {
		p.mu.Unlock()
		p.wg.Wait()
		return
	}
	p.mu.closed = true
	close(p.done)
	conns := maps.Clone(p.mu.conns)
	p.mu.Unlock()
	for c := range conns {
		c.fail(ErrClosed)
	}
	p.wg.Wait()
}

// watch pings connections without data, closes them if there is no reply, and closes idle ones.
// It looks from outside, so that a call needs no clock.
func (p *Pool) watch() {
	for {
		select {
		case <-p.done:
			return
		case now := <-time.After(tick.Next(p.cfg.times.tick)):
			p.mu.Lock()
			conns := maps.Clone(p.mu.conns)
			p.mu.Unlock()
			for c := range conns {
				c.checkHealth(now)
			}
		}
	}
}

func (c *conn) checkHealth(now time.Time) {
	t := &c.cfg.times
	life := c.life()
	c.mu.Lock()
	standing := c.mu.nc != nil && !c.mu.down
	calls, end, sampled := c.mu.slots.inFlight(), c.mu.out.end(), c.mu.clock.ours
	c.mu.Unlock()
	if !standing {
		c.seen.heardAt, c.seen.usedAt = now, now
		return
	}
	// Pings do not count as use, so that a connection with nothing but pings is closed.
	if calls > 0 || end != c.seen.usedEnd {
		c.seen.usedAt, c.seen.usedEnd = now, end
	}
	// Requests without a reply count too: a renewal into a dead connection must be noticed.
	if life != c.seen.life || calls == 0 && end == c.seen.end {
		c.seen.life, c.seen.end, c.seen.heardAt = life, end, now
	}
	switch quiet := now.Sub(c.seen.heardAt); {
	case quiet >= t.silence:
		c.lane.failed(c, fmt.Errorf("connection to %s lost: %w for %v", c.lane.node, errSilent, t.silence))
	case quiet >= t.ping, now.Sub(sampled) >= t.ping && c.seen.usedAt.Equal(now):
		c.mu.Lock()
		if !c.mu.down {
			c.mu.out.add(ping, 0, 0, 0)
			c.seen.usedEnd = c.mu.out.end()
		}
		c.mu.Unlock()
		c.mu.out.wakeFlusher()
	case now.Sub(c.seen.usedAt) >= t.idle:
		c.closeIdle()
	}
}
