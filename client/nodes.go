package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
)

// node is one server, named by the address at which clients reach it.
type node struct {
	shared  *conn.Pool // for requests that get their reply at once
	writes  *conn.Pool // for those whose reply may wait for near copies, so that reads do not wait behind them
	parked  *conn.Pool // for reads that may wait for a fill
	detours detours
	health  health

	// since is the version of the newest map that names the node; guarded by nodes.mu.
	since uint64
}

// lane selects a pool. A server replies in order, so requests that may wait there have their own connections.
type lane uint8

const (
	readLane lane = iota
	writeLane
	parkedLane
	allShardsLane // for requests that wait for every owner of a cluster
)

func (n *node) pool(via lane) *conn.Pool {
	return [...]*conn.Pool{n.shared, n.writes, n.parked, n.writes}[via]
}

// anyConn returns a live connection on which nothing is parked, or nil. It prefers those of a lane.
func (n *node) anyConn(via lane) *conn.Conn {
	return cmp.Or(n.pool(via).LeastLoaded(), n.shared.LeastLoaded(), n.writes.LeastLoaded())
}

func (n *node) load() int {
	return n.shared.Load() + n.writes.Load() + n.parked.Load() + n.detours.load()
}

func (n *node) close(why error) {
	n.shared.Close(why)
	n.writes.Close(why)
	n.parked.Close(why)
	n.detours.close(why, func(detour, *conn.Pool) bool { return true })
}

// errNodeRemoved ends the connections of a node that the shard map does not name any
// more. Requests that fail with it are routed again.
var errNodeRemoved = errors.New("the node is no longer in the shard map")

// nodes are the servers to which the client has, or may have, connections.
//
// No I/O happens under the lock. Nodes are closed outside of it, because that
// waits for their goroutines:
//
//	1: a request takes node n from the table. 2: a map without n is adopted; n is
//	removed and drained. 3: either the request gets a connection of n: it counts in
//	n's load, and the drain waits for it. Or the pool is closed: errNodeRemoved,
//	nothing was sent, and the request is routed again by the table of 2.
//
//	1: MV of map 8 names n, which is created. 2: map 7, requested earlier, arrives
//	and does not name n. 3: n stays, because its since is above 7.
//
//	1: close sets closed. 2: a request creates a node: its context has already ended,
//	so it starts nothing, and it is not stored.
type nodes struct {
	mu struct {
		sync.Mutex
		byAddr map[string]*node
		closed bool
	}
	working sync.WaitGroup // Go is called under mu, and not after closed is set

	ctx   context.Context // ends with the client
	stop  context.CancelCauseFunc
	build func(ctx context.Context, addr string) *node
	grace time.Duration // the longest time to drain a node
}

func (s *nodes) init(grace time.Duration, build func(context.Context, string) *node) {
	s.ctx, s.stop = context.WithCancelCause(context.Background())
	s.mu.byAddr = make(map[string]*node)
	s.build, s.grace = build, grace
}

// at returns the node at an address that the map of this version names.
func (s *nodes) at(addr string, version uint64) *node {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.mu.byAddr[addr]
	if n == nil {
		n = s.build(s.ctx, addr)
		if !s.mu.closed {
			s.mu.byAddr[addr] = n
		}
	}
	n.since = max(n.since, version)
	return n
}

// start runs fn in a goroutine for which close waits. It returns false if the client was closed.
func (s *nodes) start(fn func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mu.closed {
		s.working.Go(fn)
	}
	return !s.mu.closed
}

// busy reports whether a request that is not parked waits for its reply.
func (s *nodes) busy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.mu.byAddr {
		if n.shared.Load()+n.writes.Load()+n.detours.load() > 0 {
			return true
		}
	}
	return false
}

// prune removes the nodes that no map since this version has named.
func (s *nodes) prune(version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return
	}
	for addr, n := range s.mu.byAddr {
		if n.since < version {
			delete(s.mu.byAddr, addr)
			s.working.Go(func() { s.drain(n) })
		}
	}
}

// drain closes a node after its last reply has arrived, or after the grace period.
func (s *nodes) drain(n *node) {
	defer n.close(errNodeRemoved)
	look := time.NewTicker(50 * time.Millisecond)
	defer look.Stop()
	late := time.NewTimer(s.grace)
	defer late.Stop()
	for {
		select {
		case <-look.C:
			if n.load() == 0 {
				return
			}
		case <-late.C:
			return
		case <-s.ctx.Done():
			return
		}
	}
}

// close closes all nodes and waits for their goroutines.
func (s *nodes) close() {
	s.mu.Lock()
	s.mu.closed = true
	var list []*node
	for _, n := range s.mu.byAddr {
		list = append(list, n)
	}
	s.mu.Unlock()
	s.stop(ErrClosed)
	for _, n := range list {
		n.close(ErrClosed)
	}
	s.working.Wait()
}

// health records whether a node replies, so that requests do not wait one after the other for a node that
// does not. While it is in trouble, one probe at a time finds out when it replies again.
//
//	Case untried → unproven:                the address may lead nowhere from here, see adopt. The probe starts.
//	Case untried, replying → suspect:       a request got no reply, or no connection. The probe starts.
//	Case suspect, unproven → unreachable:   the probe was refused. Other nodes forward to this one.
//	Case any of these → silent:             the probe got no reply in RequestTimeout. Nothing is sent any more.
//	Case any → replying:                    a request or the probe got a reply.
//
// A slow node that still replies in time is not silent, because each reply counts, to the probe as to any
// request.
type health struct {
	state   atomic.Int32
	replied atomic.Bool               // at least once
	late    atomic.Bool               // a request has timed out since the last reply
	probed  atomic.Bool               // a probe is under way
	lost    atomic.Pointer[time.Time] // since when no node serves its shards; see noteLoss
}

const (
	stateUntried int32 = iota
	stateReplying
	stateSuspect
	stateUnproven
	stateUnreachable
	stateSilent
)

// errSilent is the reason why nothing was sent to a silent node.
var errSilent = errors.New("the node stopped replying; the client probes it until it replies again")

func (h *health) is(state int32) bool { return h.state.Load() == state }

// inTrouble reports whether a request to the node got no reply, and none has got one since.
func (h *health) inTrouble() bool { return h.trouble() > 0 }

// hangs reports whether a node that used to reply lets requests wait. One that has stopped or crashed does not: it closes its connections.
func (h *health) hangs() bool {
	return h.replied.Load() && (h.is(stateSilent) || h.inTrouble() && h.late.Load())
}

// trouble is 0 for a node that is not in trouble, and else higher the worse it is.
func (h *health) trouble() int32 { return max(h.state.Load()-stateReplying, 0) }

// heard is called for each reply.
func (c *Client) heard(n *node) {
	if n.health.is(stateReplying) && c.lost.Load() == nil {
		return
	}
	c.lost.Store(nil)
	n.health.replied.Store(true)
	n.health.late.Store(false)
	if n.health.state.Swap(stateReplying) == stateSilent {
		c.o.Logger.Info("leasecache: the node is replying again", "addr", n.shared.Addr)
	}
}

// unanswered is called for each request without a reply. err says why.
func (c *Client) unanswered(n *node, err error) {
	for _, other := range []error{errSilent, errNodeRemoved, conn.ErrGarbage, context.Canceled, ErrClosed, ErrLogin, ErrTLS, ErrOtherCluster} {
		if errors.Is(err, other) {
			return
		}
	}
	now := time.Now()
	c.lost.CompareAndSwap(nil, &now)
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
		n.health.late.Store(true)
	}
	if !n.health.inTrouble() {
		c.startProbe(n, stateSuspect)
	}
}

// startProbe puts a node into a state of trouble, and starts its probe.
func (c *Client) startProbe(n *node, state int32) {
	n.health.state.Store(state)
	if n.health.probed.CompareAndSwap(false, true) && !c.nodes.start(func() { c.probe(n) }) {
		n.health.probed.Store(false)
	}
}

// maxProbePause is the longest time between two probes of a node that has replied before. A node that never
// did may have an address that leads nowhere from here, so its probes become rare.
const maxProbePause = time.Second

// probe asks a node for the shard map until any request gets a reply. It uses a connection of its own,
// because the replies on the others may be late for the requests before it.
func (c *Client) probe(n *node) {
	ctx := n.shared.Context() // ends with the node
	for pause := conn.MinBackoff; sleep(ctx, conn.Jitter(pause)); pause *= 2 {
		if !n.health.inTrouble() {
			n.health.probed.Store(false)
			if !n.health.inTrouble() || !n.health.probed.CompareAndSwap(false, true) {
				return
			}
		}
		if n.health.replied.Load() || len(c.table.Load().nodes) == 1 {
			pause = min(pause, maxProbePause)
		} else {
			pause = min(pause, 30*maxProbePause)
		}
		before := n.health.state.Load()
		now := c.probeOnce(ctx, n)
		switch {
		case now == stateReplying:
			c.heard(n)
		case before == stateReplying || !n.health.state.CompareAndSwap(before, now):
			// A request got a reply meanwhile.
		case now == stateSilent && before != stateSilent:
			c.o.Logger.Warn("leasecache: the node is not replying; it gets no requests until a probe succeeds", "addr", n.shared.Addr)
		}
	}
}

// probeOnce returns the state of a node. Each step of the probe has as much time as the same step of any
// other request, so a node that is good for them is never silent.
func (c *Client) probeOnce(ctx context.Context, n *node) int32 {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, c.o.DialTimeout+c.o.RequestTimeout)
	defer cancel()
	_, err := c.clusterAt(ctx, n.shared.Addr, slog.New(slog.DiscardHandler))
	var te *TransportError
	switch {
	case err == nil || !errors.As(err, &te):
		return stateReplying
	case time.Since(began) >= min(c.o.RequestTimeout, c.o.DialTimeout):
		return stateSilent
	}
	return stateUnreachable
}

// awayFor returns for how long no node at all has replied, although the client asked.
func (c *Client) awayFor() time.Duration {
	if since := c.lost.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// awaySince is called after requests that were sent at start: if the first error is theirs, the outage began
// then, and not when their time was over.
func (c *Client) awaySince(start time.Time) {
	if since := c.lost.Load(); since != nil && start.Before(*since) {
		c.lost.CompareAndSwap(since, &start)
	}
}

// leaveTime returns how long a read through the cache may take, at most limit, and notes in w when it ends.
// A caller with a deadline must have time left to ask the database, even if it is the first to find that the
// cache does not reply. A read that waits for another reader's load is not limited: the cache has replied to
// it just before. Nor is one with RequireCache, which does not ask the database.
func (c *Client) leaveTime(ctx context.Context, r *protocol.Request, limit time.Duration, w *route) time.Duration {
	end, ok := ctx.Deadline()
	if !ok || c.o.RequireCache || r.Verb != protocol.VerbLG || r.Wait > 0 || limit >= unlimited { // an unlimited read is not for Get
		return limit
	}
	part := time.Until(end) / 2
	w.until = end.Add(-part)
	return min(limit, part)
}

// connectTo returns a connection to the node of w. After an error, nothing was sent.
func (c *Client) connectTo(ctx context.Context, via lane, w *route, patient bool) (*conn.Conn, error) {
	if w.node.health.is(stateSilent) {
		return nil, &TransportError{Addr: w.node.shared.Addr, Err: errSilent}
	}
	p := w.node.pool(via)
	if to, ok := w.detour(via); ok {
		p = w.node.detours.pool(to)
	}
	if w.batched {
		if on := p.GetAtOnce(); on != nil {
			return on, nil
		}
	}
	if p == w.node.writes && p.LeastLoaded() == nil {
		if spare := w.node.shared.LeastLoaded(); spare != nil {
			return p.GetOr(ctx, spare), nil
		}
	}
	if w.until.IsZero() || p.Complete() {
		return p.Get(ctx, patient)
	}
	within, cancel := context.WithDeadline(ctx, w.until)
	defer cancel()
	on, err := p.Get(within, patient)
	if err != nil && within.Err() != nil && ctx.Err() == nil {
		err = &TransportError{Addr: p.Addr, Err: fmt.Errorf("timed out waiting for a connection: %w", os.ErrDeadlineExceeded)}
	}
	return on, err
}
