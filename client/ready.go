package client

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/leasecache/leasecache/client/internal/routing"
)

// Ready does what the first requests would have to wait for: it connects to the nodes, and checks the fence in the database. Call
// it after making the caches and stores, and before the program takes traffic.
//
// Its error names what a successful Get hides by reading the database: an address that does not reply, a rejected login or
// certificate, or a fence that is missing or belongs to another database. The client works without Ready, and also after
// it has failed. So a program that must start while a node is down logs the error, and goes on.
func (c *Client) Ready(ctx context.Context) error {
	info, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	lanes := []routing.Lane{routing.ReadLane, routing.WriteLane}
	if c.hasStores.Load() {
		lanes = append(lanes, routing.StoreLane)
	}
	var addrErr, nodeErr error
	var connecting sync.WaitGroup
	connecting.Go(func() { addrErr = c.router.TryAddrs(ctx) })
	connecting.Go(func() { nodeErr = c.router.ConnectAll(ctx, c.keepsCopies(), lanes...) })
	fenceErr := c.checkFenceNow(ctx, &info)
	connecting.Wait()
	return errors.Join(cmp.Or(addrErr, nodeErr), fenceErr)
}

func (c *Client) keepsCopies() bool { return c.wantsCopies.Load() && c.o.NearBytes > 0 }

// checkFenceNow makes the checks of a read, but does not trust an earlier failure.
func (c *Client) checkFenceNow(ctx context.Context, info *ClusterInfo) error {
	if _, ok := c.o.Fencer.(FenceChecker); !ok {
		return nil
	}
	for _, read := range []bool{false, true} {
		if err := c.checkFence(ctx, info, read); err != nil {
			return err
		}
	}
	return c.checkDatabase(ctx, info)
}
