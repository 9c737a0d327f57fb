package client

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/nap"
)

// parkedConns are the connections on which a request is parked. No other request is sent there,
// because a server replies to the requests of a connection in their order:
//
//	1: R1 waits for a slow report. 2: R2's request for another key is sent on the same connection.
//	3: that key is filled after 20 ms, but its reply follows that of the report.
type parkedConns struct {
	mu    sync.Mutex
	taken map[*conn.Conn]struct{}
}

// take reserves an idle connection. A request whose caller has left still occupies its connection.
func (p *parkedConns) take(on *conn.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, taken := p.taken[on]; taken || on.Load() > 0 {
		return false
	}
	if p.taken == nil {
		p.taken = make(map[*conn.Conn]struct{})
	}
	p.taken[on] = struct{}{}
	return true
}

func (p *parkedConns) release(list []*conn.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, on := range list {
		delete(p.taken, on)
	}
}

var errNoIdleConn = errors.New("all connections for waiting reads are busy")

const (
	minPause = 5 * time.Millisecond
	maxPause = 100 * time.Millisecond
)

// waitRead reads a key, and waits while another reader loads it, at most for o.Wait. If no connection
// is idle, or the server has no room to park the request, it polls.
func (p *readPath) waitRead(ctx context.Context, key string, o LeaseOptions, flags []byte, limit time.Duration) (LeaseResult, error) {
	end := time.Now().Add(o.Wait)
	for pause := minPause; ; pause = min(pause+pause/4, maxPause) {
		asked := time.Now()
		res, err := p.parkedRead(ctx, key, o, flags, limit)
		if errors.Is(err, errNoIdleConn) {
			res, err = p.leaseRead(ctx, key, o, flags, limit)
		}
		if err != nil || res.Status != Wait {
			return res, err
		}
		if rest := min(conn.Jitter(pause), time.Until(end)) - time.Since(asked); rest > 0 && nap.Sleep(ctx, rest) != nil {
			return LeaseResult{}, ctx.Err()
		}
		o.Wait = time.Until(end)
		if o.Wait <= 0 {
			return res, nil
		}
	}
}

func (p *readPath) parkedRead(ctx context.Context, key string, o LeaseOptions, flags []byte, limit time.Duration) (LeaseResult, error) {
	var taken []*conn.Conn
	defer func() { p.parked.release(taken) }()
	r := p.readRequest(key, &o, flags)
	r.Wait = o.Wait
	items := []routing.Item{{Request: r, Late: p.lateLease}}
	sent := time.Now()
	p.router.DoAll(ctx, routing.ParkedLane, items, limit+o.Wait, func(on *conn.Conn) error {
		if slices.Contains(taken, on) { // a node has rejected the request, which is sent again
			return nil
		}
		if !p.parked.take(on) {
			return errNoIdleConn
		}
		taken = append(taken, on)
		return nil
	})
	if err := items[0].Err; err != nil {
		return LeaseResult{}, err
	}
	return leaseResult(items[0].On, key, &items[0].Reply, sent)
}

// cutShort reports whether a wait for another reader's fill ended early although the cache works,
// for example because the node is stopping.
func cutShort(err error) bool {
	var se *ServerError
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.As(err, &se) && notServed(err)
}

// uncacheableKeys are the keys whose last load in this client gave a value that cannot be cached. Their readers do not wait for
// the load of another client: it would leave nothing in the cache either, so the clients would load one after the other.
type uncacheableKeys struct {
	mu    sync.Mutex
	until map[string]time.Time
}

const (
	maxUncacheableKeys = 4096
	uncacheableFor     = 10 * time.Minute
)

func (u *uncacheableKeys) add(key string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.until == nil || len(u.until) == maxUncacheableKeys {
		u.until = make(map[string]time.Time)
	}
	u.until[key] = time.Now().Add(uncacheableFor)
}

func (u *uncacheableKeys) remove(key []byte) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.until, string(key))
}

func (u *uncacheableKeys) has(key string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	until, known := u.until[key]
	return known && time.Now().Before(until)
}

func isTooLarge(err error) bool {
	se, ok := errors.AsType[*ServerError](err)
	return ok && strings.HasPrefix(se.Message, routing.TooLarge)
}
