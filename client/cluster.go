package client

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/shard"
)

// ClusterInfo identifies a cluster. A fence is installed for one.
type ClusterInfo struct {
	ID     string // created with the cluster
	Shards uint32 // the number of shards, fixed when the cluster was created
}

// Shard returns the shard of a key in the cluster, from 0 to Shards-1. The key includes
// Options.Namespace.
func (i ClusterInfo) Shard(key string) uint32 { return uint32(shard.Of([]byte(key), i.Shards)) }

// shard returns the shard of a key of this client.
func (c *Client) shard(info *ClusterInfo, key string) uint32 {
	return conn.Namespace(c.o.Namespace).Shard([]byte(key), info.Shards)
}

// Cluster asks the server which cluster it belongs to.
func (c *Client) Cluster(ctx context.Context) (ClusterInfo, error) {
	var w route
	for {
		on, err := c.connect(ctx, readLane, nil, &w)
		if err != nil {
			return ClusterInfo{}, err
		}
		info, err := c.clusterOf(ctx, on)
		if err == nil {
			return *info, nil
		}
		if !c.shouldRetry(ctx, &w, true, on, err) {
			return ClusterInfo{}, err
		}
	}
}

// clusterOf returns the cluster of the server process at the other end of a connection.
// The result is cached for the connection, not for the client:
//
//	1: the client knows cluster A. 2: the server is set up again, as cluster B.
//	3: the client reconnects and opens an intent, of B. 4: its transaction checks
//	the fence rows of A, which no recoverer raises any more.
func (c *Client) clusterOf(ctx context.Context, on *conn.Conn) (*ClusterInfo, error) {
	if info := (*ClusterInfo)(on.Cluster.Load()); info != nil {
		return info, nil
	}
	info, _, err := c.askMap(ctx, on)
	if err != nil {
		return nil, err
	}
	on.Cluster.Store((*conn.Cluster)(info))
	return info, nil
}

// likelyCluster returns the cluster of a write whose intents are partly missing: the one
// of the intents that it has, or else the last one that a server named. It may be nil.
func (c *Client) likelyCluster(got []Intent) *ClusterInfo {
	info := c.bound.Load()
	if info == nil {
		info = c.last.Load()
	}
	if info == nil || len(got) > 0 && got[0].Cluster != info.ID {
		return nil
	}
	return info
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
func (c *Client) checkAddrs(on *conn.Conn, info *ClusterInfo) error {
	c.checkingAddrs.Lock()
	defer c.checkingAddrs.Unlock()
	if len(c.o.Addrs) == 1 || c.bound.Load() != nil {
		return nil
	}
	// The remaining time of the dial may be too short to find a contradiction.
	ctx, cancel := context.WithTimeout(c.nodes.ctx, c.o.RequestTimeout/2)
	defer cancel()
	found := make([]*ClusterInfo, len(c.o.Addrs))
	var asked sync.WaitGroup
	for i, addr := range c.o.Addrs {
		if addr != on.Addr {
			asked.Go(func() { found[i], _ = c.clusterAt(ctx, addr, c.o.Logger) })
		}
	}
	asked.Wait()
	for i, other := range found {
		if other != nil && *other != *info {
			err := fmt.Errorf("%w: %s belongs to %s with %d shards, but %s belongs to %s with %d", ErrOtherCluster,
				c.o.Addrs[i], other.ID, other.Shards, on.Addr, info.ID, info.Shards)
			for _, addr := range c.o.Addrs { // none is used, also those without an attempt to connect
				c.nodes.at(addr, 0).shared.Outage.Failed(err)
			}
			return err
		}
	}
	c.bound.CompareAndSwap(nil, info)
	return nil
}

// clusterAt asks an address over a separate connection.
func (c *Client) clusterAt(ctx context.Context, addr string, log *slog.Logger) (*ClusterInfo, error) {
	p := c.wire.NewPool(ctx, &conn.Outage{Log: log, Addr: addr}, 1, false, nil)
	defer p.Close(ErrClosed)
	on, err := p.Get(ctx, true)
	if err != nil {
		return nil, err
	}
	info, _, err := c.askMap(ctx, on)
	return info, err
}
