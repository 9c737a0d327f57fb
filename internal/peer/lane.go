package peer

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/neterror"
)

// lane is one ordered sequence of connections to a node. It dials only when a call needs it.
type lane struct {
	pool *Pool
	node string
	// id is random, so that the listener can tell lanes of different nodes apart.
	id  uint64
	cur atomic.Pointer[conn] // nil or down: the next call opens another

	mu struct {
		sync.Mutex
		lives     uint64
		failures  int
		notBefore time.Time
		err       error  // for calls until notBefore
		logged    string // the last logged error
	}

	// Allocated once, so that rejecting many calls is cheap.
	errDeadline, errBytes, errCalls error
}

func newLane(p *Pool, node string) *lane {
	return &lane{
		pool: p, node: node, id: rand.Uint64(),
		errDeadline: fmt.Errorf("%s: %w", node, ErrDeadline),
		errBytes:    fmt.Errorf("%w: %d bytes wait for %s", ErrBusy, p.cfg.MaxWaiting, node),
		errCalls:    fmt.Errorf("%w: %d calls wait for %s", ErrBusy, p.cfg.MaxCalls, node),
	}
}

func (l *lane) call(call *Call, size int) error {
	for {
		c := l.cur.Load()
		if c == nil {
			var err error
			if c, err = l.open(); err != nil {
				return err
			}
		}
		if err := c.submit(call, size); !errors.Is(err, errDown) {
			return err
		}
		l.cur.CompareAndSwap(c, nil)
	}
}

// open starts a connection, unless there is one or the last one failed a moment ago.
func (l *lane) open() (*conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.cur.Load(); c != nil {
		return c, nil
	}
	now := time.Now()
	if now.Before(l.mu.notBefore) {
		return nil, l.mu.err
	}
	l.mu.lives++
	c := newConn(l, l.mu.lives, now)
	if !l.pool.start(c) {
		return nil, ErrClosed
	}
	l.cur.Store(c)
	return c, nil
}

// failed closes the connection and sets the pause before the next one. There is none if the
// connection had received data. The pause is set before Done of the calls runs, because Done
// may call again.
func (l *lane) failed(c *conn, err error) {
	if c.isDown() {
		return
	}
	l.mu.Lock()
	if l.cur.CompareAndSwap(c, nil) {
		t := &l.pool.cfg.times
		if c.in.reads.Load() > 0 {
			l.mu.failures, l.mu.logged = 0, ""
		} else {
			wait := min(t.backoff<<min(l.mu.failures, 16), t.backoffTo)
			l.mu.failures++
			l.mu.notBefore = time.Now().Add(wait/2 + rand.N(wait/2))
			l.mu.err = fmt.Errorf("%w: %w", ErrUnreachable, err)
		}
		if text := neterror.Text(err); text != l.mu.logged && !l.pool.closed() {
			l.mu.logged = text
			l.pool.cfg.Log.Warn("cannot connect to another node; the next request retries", "node", l.node, "error", text)
		}
	}
	l.mu.Unlock()
	c.fail(err)
}
