package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// ErrOtherCluster means that a server belongs to a different cluster than the one the
// client uses. It is wrapped in the TransportError of the requests that failed for
// this reason. An invalidation in one cluster leaves the values of another unchanged, so
// a client must not mix them.
var ErrOtherCluster = errors.New("the server belongs to another cluster")

// table is the client's view of the cluster. It is never changed, only replaced.
type table struct {
	version  uint64
	shards   uint32
	owners   []*node       // by shard, nil if the shard has no owner; the slice is nil if requests are not routed
	nodes    []*node       // where to send requests without a known owner; at least one
	serving  []*node       // those that own shards
	replaced chan struct{} // closed when there is a newer table
	first    int           // random start index in nodes, which spreads the clients

	namespace conn.Namespace
}

// owner returns the node that owns the key's shard, or nil.
func (t *table) owner(key []byte) *node {
	if t.owners == nil {
		return nil
	}
	return t.owners[t.namespace.Shard(key, t.shards)]
}

// expectsTakeover reports whether an owner has failed while another node replies.
func (t *table) expectsTakeover() bool {
	failed := func(n *node) bool {
		return n.health.lost.Load() != nil || n.health.inTrouble() && n.health.replied.Load()
	}
	return slices.ContainsFunc(t.serving, failed) && slices.ContainsFunc(t.nodes, func(n *node) bool { return !n.health.inTrouble() })
}

// anyExcept returns another node than not, if there is one. It prefers a node that replies and has a
// connection, then one that may dial now.
func (t *table) anyExcept(not *node) *node {
	if len(t.nodes) == 1 {
		return t.nodes[0]
	}
	var other *node
	for i := range t.nodes {
		n := t.nodes[(t.first+i)%len(t.nodes)]
		if n == not {
			continue
		}
		trouble := n.health.trouble()
		if trouble == 0 && n.anyConn(readLane) != nil {
			return n
		}
		if other == nil || trouble < other.health.trouble() ||
			trouble == other.health.trouble() && other.shared.BackingOff() && !n.shared.BackingOff() {
			other = n
		}
	}
	return other
}

// other returns a node for a request that any node can handle: not the given one, if there is another.
//
// The map may name addresses that lead nowhere from here, for example if the cluster runs in containers and
// this client reaches it through a mapped port. Then the configured addresses still work, and the nodes there
// forward the requests.
func (c *Client) other(t *table, not *node) *node {
	n := t.anyExcept(not)
	if t.owners == nil || !n.health.inTrouble() {
		return n
	}
	for _, addr := range c.o.Addrs {
		if at := c.nodes.at(addr, t.version); at != not && !at.health.inTrouble() {
			if at.health.replied.Load() && n.health.state.Load() >= stateUnreachable && !c.forwarded.Swap(true) {
				c.o.Logger.Warn("leasecache: cannot reach any node at its address in the shard map; a configured address forwards the requests",
					"addr", addr, "map_addr", n.shared.Addr)
			}
			return at
		}
	}
	return n
}

// askMap reads the shard map from the server process at the other end of a connection.
// The map is nil if the server only named its cluster.
func (c *Client) askMap(ctx context.Context, on *conn.Conn) (*ClusterInfo, *shard.Map, error) {
	r := protocol.Request{Verb: protocol.VerbLM}
	began := time.Now()
	rep, err := c.doOn(ctx, on, &r, began, min(c.limit(ctx), c.o.RequestTimeout), nil)
	c.requested(ctx, on.Addr, &r, began, &rep, err)
	if err != nil {
		return nil, nil, err
	}
	c.stats.maps.Add(1)
	if rep.Code != protocol.CodeVA {
		return nil, nil, unexpected(on, &rep)
	}
	m := new(shard.Map)
	if err := json.Unmarshal(rep.Value, m); err != nil {
		return nil, nil, &TransportError{Addr: on.Addr, Sent: true, Err: fmt.Errorf("%w: the map: %w", conn.ErrGarbage, err)}
	}
	if m.Cluster == "" || m.Shards == 0 || m.Hash != shard.HashName {
		return nil, nil, &TransportError{Addr: on.Addr, Sent: true, Err: fmt.Errorf(
			"%w: a map of cluster %q with %d shards by hash %q", conn.ErrGarbage, m.Cluster, m.Shards, m.Hash)}
	}
	info := &ClusterInfo{ID: m.Cluster, Shards: m.Shards}
	c.last.Store(info)
	if m.Check() != nil || len(m.Nodes) == 0 {
		m = nil
	}
	return info, m, nil
}

// adopt replaces the table if the map is newer. It returns an error if the server is of
// another cluster.
//
// A client with one address that never saw more than one node follows the server at that
// address, even if it was set up again as a new cluster, because no other node can hold
// different values. In all other cases the client stays with the first cluster:
//
//	1: the servers A and B were meant to be a cluster, and are two. 2: the client
//	reads from A. 3: A dies, the client turns to B. 4: B returns a value that was
//	invalidated in A.
//
// If the map has none of the configured addresses, its own may lead nowhere from here, and a connection
// attempt may take DialTimeout. So a probe tries each of them before any request does.
//
// The lock serializes adoptions; requests read the table without it. New nodes exist
// before the table that names them is published, and old ones are removed afterwards.
func (c *Client) adopt(info *ClusterInfo, m *shard.Map) error {
	c.adopting.Lock()
	defer c.adopting.Unlock()
	now := c.table.Load()
	many := m != nil && len(m.Nodes) > 1
	if bound := c.bound.Load(); bound == nil && many {
		c.bound.Store(info)
	} else if bound != nil && *bound != *info {
		return fmt.Errorf("%w: %s with %d shards, not %s with %d", ErrOtherCluster, info.ID, info.Shards, bound.ID, bound.Shards)
	}
	if m == nil || now.owners == nil && !many || now.owners != nil && m.Version <= now.version {
		return nil
	}
	next := &table{replaced: make(chan struct{}), version: m.Version, shards: m.Shards, owners: make([]*node, m.Shards), first: now.first, namespace: now.namespace}
	mapped := !slices.ContainsFunc(m.Nodes, func(n shard.Node) bool { return slices.Contains(c.o.Addrs, n.Addr) })
	byIndex := make([]*node, len(m.Nodes))
	for i, n := range m.Nodes {
		if _, _, err := net.SplitHostPort(n.Addr); err != nil {
			continue // its client address is not known yet; other nodes forward to it
		}
		byIndex[i] = c.nodes.at(n.Addr, m.Version)
		if mapped && byIndex[i].health.is(stateUntried) {
			c.startProbe(byIndex[i], stateUnproven)
		}
		if n.State != shard.Down {
			next.nodes = append(next.nodes, byIndex[i])
		}
	}
	if len(next.nodes) == 0 {
		return nil // keep the old nodes, which may return
	}
	for i, o := range m.Owners {
		if o != shard.NoOwner {
			next.owners[i] = byIndex[o]
		}
	}
	next.serving = slices.DeleteFunc(byIndex, func(n *node) bool { return n == nil || !slices.Contains(next.owners, n) })
	c.table.Store(next)
	close(now.replaced)
	c.nodes.start(func() { c.endWaits(now, next) })
	c.nodes.prune(m.Version)
	return nil
}

// strict reports whether a connection may be used only after its server has proved to
// be of the client's cluster.
func (c *Client) strict() bool { return len(c.o.Addrs) > 1 || c.bound.Load() != nil }

// verify checks every new connection.
func (c *Client) verify(ctx context.Context, on *conn.Conn) error {
	c.refresher.start.Do(func() { c.refresher.end.Go(c.refreshLoop) })
	if !c.strict() {
		if c.o.MapEvery > 0 {
			c.refreshSoon()
		}
		return nil
	}
	info, m, err := c.askMap(ctx, on)
	if err == nil {
		on.Cluster.Store((*conn.Cluster)(info))
		if err = c.checkAddrs(on, info); err == nil {
			err = c.adopt(info, m)
		}
	}
	if err != nil {
		return fmt.Errorf("the server's shard map: %w", err)
	}
	return nil
}

// refresher is the state of refreshLoop, the only goroutine that reads the shard map
// after a connection was made. However many requests want a newer map, it sends one
// request at a time, at least refreshInterval apart.
//
//	1: a hundred requests get MV of map 8. 2: the first one wakes the goroutine, the
//	others find it awake. 3: it reads map 8. 4: a request that gets its MV of map 8 now
//	does not wake it, and a wake-up from before 3 finds that no newer map is wanted.
type refresher struct {
	start  sync.Once
	end    sync.WaitGroup // waits for the goroutine, which the client's first connection starts
	wake   chan struct{}
	turn   int           // which node to ask first; only the goroutine uses it
	wanted atomic.Uint64 // the highest map version that a node has named
	soon   atomic.Bool   // a request failed, and the map may be outdated
}

const (
	refreshInterval    = 50 * time.Millisecond
	maxRefreshInterval = time.Second           // while the map does not change
	takeoverInterval   = 80 * time.Millisecond // while a takeover is likely
)

// wantMap requests a map of at least this version.
func (c *Client) wantMap(version uint64) {
	for {
		wanted := c.refresher.wanted.Load()
		if version <= wanted || c.refresher.wanted.CompareAndSwap(wanted, version) {
			break
		}
	}
	if version > c.table.Load().version {
		c.refresher.signal()
	}
}

// refreshSoon requests the map because the current one may be outdated.
func (c *Client) refreshSoon() {
	c.refresher.soon.Store(true)
	c.refresher.signal()
}

func (r *refresher) signal() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// refreshLoop reads the map when it is wanted, and from time to time while the client
// is in use.
func (c *Client) refreshLoop() {
	ctx := c.nodes.ctx
	every := c.o.MapEvery
	if every < 0 {
		every = unlimited
	}
	regular := time.NewTimer(conn.Jitter(every))
	defer regular.Stop()
	var used uint64        // c.wire.Requests after the last refresh; it grows with every request
	var troubled time.Time // since when an owner has been in trouble; zero if none is
	pause := refreshInterval
	for {
		again := false
		select {
		case <-ctx.Done():
			return
		case <-regular.C:
			again = true
			regular.Reset(conn.Jitter(every))
			if c.wire.Requests.Load() == used {
				continue
			}
		case <-c.refresher.wake:
			before := c.table.Load()
			if !c.refresher.soon.Swap(false) && c.refresher.wanted.Load() <= before.version {
				continue
			}
		}
		before := c.table.Load()
		c.refreshMap(ctx)
		if again {
			c.checkDatabaseAgain(ctx)
		}
		used = c.wire.Requests.Load()
		now := c.table.Load()
		if pause = min(2*pause, maxRefreshInterval); now != before {
			pause = refreshInterval
		}
		if !now.expectsTakeover() {
			troubled = time.Time{}
		} else if troubled = cmp.Or(troubled, time.Now()); time.Since(troubled) < c.o.RetryFor {
			pause = min(pause, takeoverInterval)
			c.refreshSoon()
		}
		if c.refresher.wanted.Load() > now.version {
			c.refresher.signal() // the node that replied has an older map
		}
		if !sleep(ctx, pause) {
			return
		}
	}
}

// refreshMap asks one node after the other until one returns its map, those that reply first. The configured
// addresses come last, because all nodes of the current map may be gone.
func (c *Client) refreshMap(ctx context.Context) {
	t := c.table.Load()
	c.refresher.turn++
	var list, last []*node
	for i := range t.nodes {
		if n := t.nodes[(c.refresher.turn+i)%len(t.nodes)]; n.health.inTrouble() {
			last = append(last, n)
		} else {
			list = append(list, n)
		}
	}
	list = append(list, last...)
	var err error
	for i := range len(list) + len(c.o.Addrs) {
		var n *node
		if i < len(list) {
			n = list[i]
		} else {
			n = c.nodes.at(c.o.Addrs[i-len(list)], 0)
		}
		if err = c.refreshMapFrom(ctx, n); err == nil || ctx.Err() != nil {
			return
		}
	}
	c.o.Logger.Warn("leasecache: no node returned the shard map; keeping the current one", "error", err)
}

func (c *Client) refreshMapFrom(ctx context.Context, n *node) error {
	ctx, cancel := context.WithTimeout(ctx, c.o.RequestTimeout)
	defer cancel()
	on, err := c.connectTo(ctx, readLane, &route{node: n}, false)
	if err != nil {
		return err
	}
	info, m, err := c.askMap(ctx, on)
	if err != nil {
		return err
	}
	c.heard(n)
	if on.Cluster.Load() == nil {
		on.Cluster.Store((*conn.Cluster)(info))
	}
	return c.adopt(info, m)
}
