package routing

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/claims"
	"github.com/leasecache/leasecache/client/internal/conn"
)

// node is one server, named by the address at which clients reach it.
type node struct {
	shared  *conn.Pool // for requests that get their reply at once
	writes  *conn.Pool // for those whose reply may wait for near copies, so that reads do not wait behind them
	stores  *conn.Pool // for plain values, whose requests may wait for a takeover
	parked  *conn.Pool // for reads that may wait for a fill
	mailbox *conn.Pool // for barriers, which must not wait behind the slow load of a parked read
	holder  *claims.Holder
	detours detours
	health  health

	// since is the version of the newest map that names the node; guarded by nodes.mu.
	since uint64
}

// Lane selects a pool. A server replies in order, so requests that may wait there have their own connections.
type Lane uint8

const (
	ReadLane Lane = iota
	WriteLane
	StoreLane
	ParkedLane
	MailboxLane
	allShardsLane // for requests that wait for every owner of a cluster
)

func (n *node) pool(via Lane) *conn.Pool {
	return [...]*conn.Pool{n.shared, n.writes, n.stores, n.parked, n.mailbox, n.writes}[via]
}

// anyConn returns a live connection on which nothing is parked, or nil. It prefers those of a lane.
func (n *node) anyConn(via Lane) *conn.Conn {
	return cmp.Or(n.pool(via).LeastLoaded(), n.shared.LeastLoaded(), n.writes.LeastLoaded())
}

func (n *node) load() int {
	return n.shared.Load() + n.writes.Load() + n.stores.Load() + n.parked.Load() + n.mailbox.Load() + n.detours.load()
}

// silentFor returns for how long the node has owed a reply. It leaves out the pools whose replies may wait by right.
func (n *node) silentFor() time.Duration {
	return max(n.shared.SilentFor(), n.writes.SilentFor(), n.stores.SilentFor())
}

// replaceConns replaces the connections to the node by new ones. It leaves the holder's connection, which finds out by its own
// requests.
func (n *node) replaceConns() {
	for _, p := range []*conn.Pool{n.shared, n.writes, n.stores, n.parked, n.mailbox} {
		p.Replace()
	}
	n.detours.replaceConns()
}

func (n *node) endBackoff() {
	for _, p := range []*conn.Pool{n.shared, n.writes, n.stores, n.parked, n.mailbox, n.holder.Pool} {
		p.EndBackoff()
	}
}

func (n *node) close(why error) {
	n.shared.Close(why)
	n.writes.Close(why)
	n.stores.Close(why)
	n.parked.Close(why)
	n.mailbox.Close(why)
	n.holder.Pool.Close(why)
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
		if n.shared.Load()+n.writes.Load()+n.stores.Load()+n.detours.load() > 0 {
			return true
		}
	}
	return false
}

func (s *nodes) holders() (all []*claims.Holder) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.mu.byAddr {
		all = append(all, n.holder)
	}
	return all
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
