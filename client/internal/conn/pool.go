package conn

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// Pool has a fixed number of places for connections to one address. A place connects
// when a request needs it. After a failure it backs off for a time that grows, and
// requests get the last error at once, so a server that is down costs them no time.
type Pool struct {
	factory *Factory
	Outage  *Outage // shared by all pools of the node
	Addr    string
	verify  func(ctx context.Context, on *Conn) error // checks every new connection; after an error it is closed
	places  []place
	next    atomic.Uint32
	spread  bool // prefer an idle connection, for parked requests

	ctx  context.Context // ends when the pool is closed, with the reason as its cause; limits all dials
	stop context.CancelCauseFunc
	wg   sync.WaitGroup // dials, and goroutines of connections

	closing sync.Mutex // makes wg.Add happen before the Wait in close
}

// place holds at most one connection.
//
//	Case empty → dialling → live:  conn is set.
//	Case dialling → backing off:   err is the reason, until the time of the next attempt.
//	Case live → empty:             the connection ended, or was retired.
type place struct {
	conn atomic.Pointer[Conn] // written under mu
	mu   struct {
		sync.Mutex
		dial  chan struct{} // closed when the dial under way has ended; nil if there is none
		err   error
		used  bool // it has dialled before
		fails int
		until time.Time
	}
}

const (
	// MinBackoff is the first pause after a failure.
	MinBackoff = 20 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// NewPool returns a pool for the address of out. With spread it prefers a connection for each request, and closes one that
// has been idle for a minute. verify may be nil.
func (f *Factory) NewPool(parent context.Context, out *Outage, size int, spread bool, verify func(context.Context, *Conn) error) *Pool {
	ctx, stop := context.WithCancelCause(parent)
	return &Pool{factory: f, verify: verify, Outage: out, Addr: out.Addr, places: make([]place, size), spread: spread, ctx: ctx, stop: stop}
}

// Get returns a live connection. After an error, nothing was sent. A request that is
// not patient has another node to go to: it does not wait for a place whose last
// dial failed.
func (p *Pool) Get(ctx context.Context, patient bool) (*Conn, error) {
	if p.ctx.Err() != nil {
		return nil, p.factory.NewError(p.Addr, false, context.Cause(p.ctx))
	}
	if c := p.Shared(); c != nil {
		return c, nil
	}
	if c := p.idle(); c != nil {
		return c, nil
	}
	pl := p.nextPlace()
	if p.isNew() { // its first requests share one dial
		pl = &p.places[0]
	}
	if p.spread {
		pl = p.empty()
		if pl == nil {
			if c := p.LeastLoaded(); c != nil {
				return c, nil
			}
			pl = &p.places[0]
		}
	}
	c, err := pl.get(ctx, p, patient)
	if err != nil && ctx.Err() == nil {
		if other := p.LeastLoaded(); other != nil {
			return other, nil
		}
	}
	return c, err
}

// GetAtOnce is get without the wait for a dial: it returns a busy connection while the place dials for
// later requests, and nil if there is no connection.
func (p *Pool) GetAtOnce() *Conn {
	if c := p.Shared(); c != nil {
		return c
	}
	least := p.LeastLoaded()
	if least == nil || least.Load() == 0 {
		return least
	}
	if c, _, _ := p.nextPlace().open(p, true); c != nil {
		return c
	}
	return least
}

// GetOr returns spare unless the pool connects soon: the node may hang or be full, or the pool may still back off after an outage.
func (p *Pool) GetOr(ctx context.Context, spare *Conn) *Conn {
	ctx, cancel := context.WithTimeout(ctx, shard.NearWait) // as long as a write could hold up the spare one
	defer cancel()
	if on, err := p.Get(ctx, false); err == nil {
		return on
	}
	return spare
}

func (p *Pool) isNew() bool {
	first := &p.places[0]
	first.mu.Lock()
	defer first.mu.Unlock()
	return !first.mu.used
}

func (p *Pool) nextPlace() *place { return &p.places[p.next.Add(1)%uint32(len(p.places))] }

// idle returns a live connection without unfinished calls, or nil.
func (p *Pool) idle() *Conn {
	for i := range p.places {
		if c := p.places[i].live(); c != nil && c.Load() == 0 {
			return c
		}
	}
	return nil
}

// empty returns a place that has no connection and may dial now, or nil.
func (p *Pool) empty() *place {
	for i := range p.places {
		pl := &p.places[i]
		pl.mu.Lock()
		free := pl.live() == nil && pl.mu.dial == nil && !time.Now().Before(pl.mu.until)
		pl.mu.Unlock()
		if free {
			return pl
		}
	}
	return nil
}

// LeastLoaded returns the live connection with the fewest unfinished calls, or nil.
func (p *Pool) LeastLoaded() *Conn {
	var best *Conn
	for i := range p.places {
		if c := p.places[i].live(); c != nil && (best == nil || c.Load() < best.Load()) {
			best = c
		}
	}
	return best
}

// live returns the place's connection if it is live, or nil.
func (pl *place) live() *Conn {
	if c := pl.conn.Load(); c != nil && c.Alive() {
		return c
	}
	return nil
}

// get returns the place's connection, and dials if necessary and allowed.
func (pl *place) get(ctx context.Context, p *Pool, patient bool) (*Conn, error) {
	c, dial, err := pl.open(p, patient)
	if dial == nil {
		return c, err
	}
	select {
	case <-dial:
	case <-ctx.Done():
		return nil, p.factory.NewError(p.Addr, false, p.Outage.explain(ctx.Err()))
	}
	pl.mu.Lock()
	c, err = pl.conn.Load(), pl.mu.err
	replaced := c == nil && pl.mu.until.IsZero()
	pl.mu.Unlock()
	switch {
	case replaced:
		return pl.get(ctx, p, patient)
	case c != nil && c.Alive():
		return c, nil
	case c != nil: // it has ended already
		err = c.cause()
	}
	return nil, p.factory.NewError(p.Addr, false, err)
}

// open returns one of three: the place's connection; a channel that is closed when the dial under way
// has ended, which open starts if necessary; or the reason not to wait for a dial.
func (pl *place) open(p *Pool, patient bool) (*Conn, <-chan struct{}, error) {
	if c := pl.live(); c != nil {
		return c, nil, nil
	}
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if c := pl.live(); c != nil { // meanwhile
		return c, nil, nil
	}
	if old := pl.conn.Swap(nil); old != nil {
		pl.mu.err = old.cause()
		if old.replies.Load() > 0 {
			pl.mu.fails = 0
		} else { // it ended without a single reply: do not dial again at once
			pl.backOffLocked(pl.mu.err)
		}
	}
	if time.Now().Before(pl.mu.until) {
		return nil, nil, p.factory.NewError(p.Addr, false, fmt.Errorf("no connection; the last attempt failed: %w", pl.mu.err))
	}
	if pl.mu.dial == nil {
		if !p.start() {
			return nil, nil, p.factory.NewError(p.Addr, false, context.Cause(p.ctx))
		}
		pl.mu.dial = make(chan struct{})
		go pl.dial(p)
	}
	if !patient && pl.mu.fails > 0 {
		return nil, nil, p.factory.NewError(p.Addr, false, fmt.Errorf("still connecting; the last attempt failed: %w", pl.mu.err))
	}
	return nil, pl.mu.dial, nil
}

// dial connects the place. It does not end with the caller that started it, because
// others may be waiting for it.
func (pl *place) dial(p *Pool) {
	defer p.wg.Done()
	ctx, cancel := context.WithTimeout(p.ctx, p.factory.DialTimeout)
	defer cancel()
	made, err := p.connect(ctx)
	p.factory.Dials.Add(1)

	pl.mu.Lock()
	defer pl.mu.Unlock()
	pl.mu.used = true
	defer func() { close(pl.mu.dial); pl.mu.dial = nil }()
	if err == nil && p.ctx.Err() != nil { // closed while dialling
		err = context.Cause(p.ctx)
		made.fail(err)
	}
	if err != nil {
		if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) { // the dial's own context; the callers' contexts have not ended
			err = fmt.Errorf("connect: %v", err)
		}
		p.factory.DialErrors.Add(1)
		if p.ctx.Err() == nil { // not caused by close
			p.Outage.Failed(err)
		}
		pl.backOffLocked(err)
		return
	}
	pl.mu.until = time.Time{}
	pl.conn.Store(made)
	if p.spread {
		p.wg.Go(func() { pl.retireWhenUnused(p, made) })
	}
	p.Outage.ended()
}

// connect returns a connection that has logged in and was verified.
func (p *Pool) connect(ctx context.Context) (*Conn, error) {
	nc, err := p.factory.Dial(ctx, p.Addr)
	if err != nil {
		return nil, err
	}
	if err := p.factory.logIn(ctx, nc); err != nil {
		_ = nc.Close() // err is the cause to report
		return nil, err
	}
	on := newConn(nc, p.Addr, &p.factory.Config, &p.wg)
	if p.verify != nil {
		if err := p.verify(ctx, on); err != nil {
			on.fail(err)
			return nil, err
		}
	}
	return on, nil
}

// Context returns a context that ends when the pool is closed.
func (p *Pool) Context() context.Context { return p.ctx }

// Complete reports whether all places have a connection, so that Get does not wait.
func (p *Pool) Complete() bool {
	for i := range p.places {
		if p.places[i].live() == nil {
			return false
		}
	}
	return true
}

// Load returns the number of unfinished calls on all connections.
func (p *Pool) Load() (n int) {
	for i := range p.places {
		if c := p.places[i].live(); c != nil {
			n += c.Load()
		}
	}
	return n
}

// BackingOff reports whether no place may dial now.
func (p *Pool) BackingOff() bool {
	for i := range p.places {
		pl := &p.places[i]
		pl.mu.Lock()
		waits := time.Now().Before(pl.mu.until)
		pl.mu.Unlock()
		if !waits {
			return false
		}
	}
	return true
}

// backOffLocked stops the place from dialling for a time that doubles with each failure.
func (pl *place) backOffLocked(err error) {
	pause := Jitter(min(MinBackoff<<min(pl.mu.fails, 10), maxBackoff))

	pl.mu.fails++
	pl.mu.err, pl.mu.until = err, time.Now().Add(pause)
}

// EndBackoff lets all places dial at once, because their server is back.
func (p *Pool) EndBackoff() {
	for i := range p.places {
		pl := &p.places[i]
		pl.mu.Lock()
		if !pl.mu.until.IsZero() {
			pl.mu.fails = 0
			pl.mu.until = time.Now()
		}
		pl.mu.Unlock()
	}
}

// start counts a new dial. It returns false if the pool is closed.
func (p *Pool) start() bool {
	p.closing.Lock()
	defer p.closing.Unlock()
	if p.ctx.Err() != nil {
		return false
	}
	p.wg.Add(1)
	return true
}

// Close closes all connections for this reason and waits for all goroutines of the
// pool.
func (p *Pool) Close(why error) {
	p.closing.Lock()
	p.stop(why)
	p.closing.Unlock()
	p.Abort(context.Cause(p.ctx))
	p.wg.Wait()
}

// Abort closes the present connections, so that their requests fail. Later requests dial again.
func (p *Pool) Abort(why error) {
	for i := range p.places {
		pl := &p.places[i]
		pl.mu.Lock()
		if c := pl.conn.Load(); c != nil {
			c.fail(why)
		}
		pl.mu.Unlock()
	}
}

// Jitter returns a random time between d/2 and d, so that many clients do not retry
// at the same moment.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }
