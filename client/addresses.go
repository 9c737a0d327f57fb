package client

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
)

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
func (c *Client) checkAddrs(on *conn, info *ClusterInfo) error {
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
		if addr != on.addr {
			asked.Go(func() { found[i], _ = c.clusterAt(ctx, addr, c.o.Logger) })
		}
	}
	asked.Wait()
	for i, other := range found {
		if other != nil && *other != *info {
			err := fmt.Errorf("%w: %s belongs to %s with %d shards, but %s belongs to %s with %d", ErrOtherCluster,
				c.o.Addrs[i], other.ID, other.Shards, on.addr, info.ID, info.Shards)
			for _, addr := range c.o.Addrs { // none is used, also those without an attempt to connect
				c.nodes.at(addr, 0).shared.outage.failed(err)
			}
			return err
		}
	}
	c.bound.CompareAndSwap(nil, info)
	return nil
}

// clusterAt asks an address over a separate connection.
func (c *Client) clusterAt(ctx context.Context, addr string, log *slog.Logger) (*ClusterInfo, error) {
	p := newPool(ctx, &c.o, &c.stats, &outage{log: log, addr: addr}, 1, false)
	defer p.close(ErrClosed)
	on, err := p.get(ctx, true)
	if err != nil {
		return nil, err
	}
	info, _, err := c.askMap(ctx, on)
	return info, err
}
