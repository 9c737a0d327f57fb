package routing

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// Cluster asks the server which cluster it belongs to.
func (rt *Router) Cluster(ctx context.Context) (conn.Cluster, error) {
	var w route
	for {
		on, err := rt.connect(ctx, ReadLane, nil, &w)
		if err != nil {
			return conn.Cluster{}, err
		}
		info, err := rt.ClusterOf(ctx, on)
		if err == nil {
			return *info, nil
		}
		if !rt.shouldRetry(ctx, &w, true, on, err) {
			return conn.Cluster{}, err
		}
	}
}

// ClusterOf returns the cluster of the server process at the other end of a connection.
// The result is cached for the connection, not for the client:
//
//	1: the client knows cluster A. 2: the server is set up again, as cluster B.
//	3: the client reconnects and opens an intent, of B. 4: its transaction checks
//	the fence rows of A, which no recoverer raises any more.
func (rt *Router) ClusterOf(ctx context.Context, on *conn.Conn) (*conn.Cluster, error) {
	return rt.ClusterBy(ctx, on, time.Now().Add(Unlimited))
}

// ClusterBy is ClusterOf for a request whose reply is due at some time. A read thus keeps its time for the database.
func (rt *Router) ClusterBy(ctx context.Context, on *conn.Conn, due time.Time) (*conn.Cluster, error) {
	if info := on.Cluster.Load(); info != nil {
		return info, nil
	}
	shared := rt.identify(ctx, on)
	select {
	case <-shared.done:
		return shared.cluster, shared.err
	case <-time.After(time.Until(due)):
		return nil, rt.config.NewError(on.Addr, false, errUnidentified)
	case <-ctx.Done():
		return nil, rt.config.NewError(on.Addr, false, ctx.Err())
	}
}

var errUnidentified = fmt.Errorf("the server has not named its cluster: %w", os.ErrDeadlineExceeded)

// identification is the request for the cluster of a connection.
type identification struct {
	done    chan struct{}
	cluster *conn.Cluster
	err     error
}

// identify returns the request that is under way on a connection, or begins one. It outlives its caller, and others
// share it, because the reply is the whole map:
//
//	1: the only node restarts. 2: a thousand readers each ask for the map. 3: their reads time out behind those replies.
func (rt *Router) identify(ctx context.Context, on *conn.Conn) *identification {
	own := &identification{done: make(chan struct{})}
	if earlier, found := rt.identifying.LoadOrStore(on, own); found {
		return earlier.(*identification)
	}
	finish := func() {
		rt.identifying.Delete(on)
		close(own.done)
	}
	started := rt.Go(func() {
		defer finish()
		own.cluster = on.Cluster.Load()
		if own.cluster != nil { // an earlier request has just ended
			return
		}
		own.cluster, _, own.err = rt.askMap(context.WithoutCancel(ctx), on)
		if own.err == nil {
			on.Cluster.Store(own.cluster)
		}
	})
	if !started {
		own.err = rt.config.NewError(on.Addr, false, ErrClosed)
		finish()
	}
	return own
}

// checkAddrs asks the other configured addresses which cluster they belong to, before the
// client uses any of them. info is the cluster of on.
//
//	1: one address of three belongs to another cluster. 2: this client starts there, another
//	client elsewhere. 3: the other client invalidates a key, which this one still reads.
//
// While addresses contradict each other the client uses none, because it cannot know which
// of them is wrong. An address that does not reply within half of RequestTimeout contradicts
// none. If it replies later with another cluster, adopt rejects it.
//
// The lock is held meanwhile, so the first connections wait for one check.
func (rt *Router) checkAddrs(on *conn.Conn, info *conn.Cluster) error {
	rt.checkingAddrs.Lock()
	defer rt.checkingAddrs.Unlock()
	if len(rt.config.Addrs) == 1 || rt.bound.Load() != nil {
		return nil
	}
	// The remaining time of the dial may be too short to find a contradiction.
	ctx, cancel := context.WithTimeout(rt.nodes.ctx, rt.config.RequestTimeout/2)
	defer cancel()
	found := make([]*conn.Cluster, len(rt.config.Addrs))
	var asked sync.WaitGroup
	for i, addr := range rt.config.Addrs {
		if addr != on.Addr {
			asked.Go(func() { found[i], _ = rt.clusterAt(ctx, addr, rt.config.Logger) })
		}
	}
	asked.Wait()
	for i, other := range found {
		if other != nil && *other != *info {
			err := fmt.Errorf("%w: %s belongs to %s with %d shards, but %s belongs to %s with %d", ErrOtherCluster,
				rt.config.Addrs[i], other.ID, other.Shards, on.Addr, info.ID, info.Shards)
			for _, addr := range rt.config.Addrs { // none is used, also those without an attempt to connect
				rt.nodes.at(addr, 0).shared.Outage.Failed(err)
			}
			return err
		}
	}
	rt.bound.CompareAndSwap(nil, info)
	return nil
}

// clusterAt asks an address over a separate connection.
func (rt *Router) clusterAt(ctx context.Context, addr string, log *slog.Logger) (*conn.Cluster, error) {
	p := rt.wire.NewPool(ctx, &conn.Outage{Log: log, Addr: addr}, 1, false, nil)
	defer p.Close(ErrClosed)
	on, err := p.Get(ctx, true)
	if err != nil {
		return nil, err
	}
	info, _, err := rt.askMap(ctx, on)
	return info, err
}

// LastCluster returns the cluster to which the router is bound, or else the last one that a server named. It may be nil.
func (rt *Router) LastCluster() *conn.Cluster { return cmp.Or(rt.bound.Load(), rt.last.Load()) }

// LastMap returns the last shard map that a server has sent, or nil. The caller must not change it.
func (rt *Router) LastMap() *shard.Map {
	if last := rt.decoded.Load(); last != nil {
		return &last.m
	}
	return nil
}

// IsDurable reports whether a key is durable by the last map.
func (rt *Router) IsDurable(key []byte) bool {
	m := rt.LastMap()
	if m == nil || len(m.Durable) == 0 {
		return false
	}
	whole := append(make([]byte, 0, protocol.MaxKey), rt.config.Namespace...)
	return m.Durable.Cover(append(whole, key...))
}

// MaxItem returns --max-item-size of the server process at the other end of a connection.
func (rt *Router) MaxItem(ctx context.Context, on *conn.Conn) (int, error) {
	return rt.wire.MaxItem(ctx, on)
}

// RereadMap reads the map now, from any node. After an error, the last one stays.
func (rt *Router) RereadMap(ctx context.Context) error {
	var w route
	for {
		on, err := rt.connect(ctx, ReadLane, nil, &w)
		if err != nil {
			return err
		}
		info, m, err := rt.askMap(ctx, on)
		if err == nil {
			return rt.adopt(info, m)
		}
		if !rt.shouldRetry(ctx, &w, true, on, err) {
			return err
		}
	}
}

// MapAt returns the map of the server at the other end of a connection, or nil.
func (rt *Router) MapAt(ctx context.Context, on *conn.Conn) *shard.Map {
	info, m, err := rt.askMap(ctx, on)
	if err != nil || rt.adopt(info, m) != nil {
		return nil
	}
	return m
}
