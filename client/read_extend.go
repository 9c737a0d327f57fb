package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

// extension extends leases while their loader runs, so that a slow load is filled and other readers
// go on waiting for it. When half of the time is left, it asks for the granted length again. The
// server limits the whole. If this process dies, the leases expire.
type extension struct {
	path   *readPath
	ctx    context.Context // of the loader
	leases []*Lease        // stop sets their deadlines

	mu      sync.Mutex
	timer   *time.Timer
	cancel  context.CancelFunc // ends the requests under way; nil if there were none
	live    []extendedLease    // like leases
	stopped bool
}

type extendedLease struct {
	deadline time.Time
	final    bool // it cannot be extended any more
}

// extend begins to extend leases. The caller must call stop when the loader has returned.
func (p *readPath) extend(ctx context.Context, leases ...*Lease) *extension {
	e := &extension{path: p, ctx: ctx, leases: leases, live: make([]extendedLease, len(leases))}
	for i, l := range leases {
		e.live[i].deadline = l.Deadline
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.schedule()
	return e
}

// stop ends the extension. The leases then have their new deadlines. That of a void lease has passed, so
// it is not released.
func (e *extension) stop() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.stopped {
		return
	}
	e.stopped = true
	if e.timer != nil {
		e.timer.Stop()
	}
	if e.cancel != nil {
		e.cancel()
	}
	for i, l := range e.leases {
		l.Deadline = e.live[i].deadline
	}
}

// schedule sets the timer for the next requests.
func (e *extension) schedule() {
	var first time.Time
	for _, l := range e.live {
		if !l.final && (first.IsZero() || l.deadline.Before(first)) {
			first = l.deadline
		}
	}
	if left := time.Until(first); left > time.Millisecond && e.ctx.Err() == nil {
		e.timer = time.AfterFunc(left/2, e.send)
	}
}

var errNoExtension = errors.New("the server cannot extend a lease")

// send asks for all leases at once. An error is not reported: it is tried again in half of the time that is
// left, and without an extension another reader loads the key, too.
func (e *extension) send() {
	e.mu.Lock()
	if e.stopped {
		e.mu.Unlock()
		return
	}
	ctx, cancel := context.WithCancel(e.ctx)
	defer cancel()
	e.cancel = cancel
	var items []routing.Item
	var of []int // the lease of each item
	for i, l := range e.live {
		if !l.final {
			items = append(items, routing.Item{Request: extendRequest(e.leases[i])})
			of = append(of, i)
		}
	}
	e.mu.Unlock()

	p := e.path
	sent := time.Now()
	p.router.DoAll(ctx, routing.ReadLane, items, p.o.RequestTimeout, func(on *conn.Conn) error {
		if _, older := p.noExtension.Load(on); older {
			return errNoExtension
		}
		return nil
	})

	e.mu.Lock()
	defer e.mu.Unlock()
	if e.stopped {
		return
	}
	for n, it := range items {
		l := &e.live[of[n]]
		switch {
		case errors.Is(it.Err, errNoExtension):
			l.final = true
		case it.Err != nil:
		case it.Reply.Code == protocol.CodeHD:
			l.deadline = sent.Add(it.Reply.Length)
		case it.Reply.Code == protocol.CodeEX:
			l.deadline, l.final = sent, true
		case it.Reply.Code == protocol.CodeError:
			l.final = true
			p.withoutExtension(it.On)
		}
	}
	e.schedule()
}

func extendRequest(l *Lease) *protocol.Request {
	return &protocol.Request{Verb: protocol.VerbLE, Key: []byte(l.Key), Token: l.Token, HasToken: true, LeaseFor: l.length}
}

// withoutExtension records that the server at the other end is an older version.
func (p *readPath) withoutExtension(on *conn.Conn) {
	p.noExtension.Store(on, nil)
	p.noExtension.Range(func(k, _ any) bool {
		if !k.(*conn.Conn).Alive() {
			p.noExtension.Delete(k)
		}
		return true
	})
}
