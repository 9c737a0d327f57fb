package routing

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/internal/conn"
)

// ConnectAll opens a connection of each lane to each node, and with copies also gets their leases. It fails only if a node rejects
// the client, because nodes may be unreachable by design, as behind a load balancer.
func (rt *Router) ConnectAll(ctx context.Context, copies bool, lanes ...Lane) error {
	ctx, cancel := context.WithTimeout(ctx, rt.config.RequestTimeout)
	defer cancel()
	if t := rt.table.Load(); t.owners == nil && rt.config.MapEvery > 0 {
		_ = rt.refreshMapFrom(ctx, t.nodes[0]) // the connections below report errors
	}
	var all sync.WaitGroup
	var rejection atomic.Pointer[error]
	for _, n := range rt.table.Load().nodes {
		for _, via := range lanes {
			all.Go(func() {
				_, err := n.pool(via).Get(ctx, false)
				if errors.Is(err, conn.ErrLogin) || errors.Is(err, conn.ErrTLS) || errors.Is(err, ErrOtherCluster) {
					rejection.Store(&err)
				}
			})
		}
		if copies {
			n.holder.Start()
			all.Go(func() { n.holder.AwaitSeat(ctx) })
		}
	}
	all.Wait()
	if err := rejection.Load(); err != nil {
		return *err
	}
	return nil
}

// TryAddrs tests each configured address. It returns an error for each configured address that does not reply over a new connection.
func (rt *Router) TryAddrs(ctx context.Context) error {
	errs := make([]error, len(rt.config.Addrs))
	var all sync.WaitGroup
	for i, addr := range rt.config.Addrs {
		all.Go(func() { _, errs[i] = rt.clusterAt(ctx, addr, slog.New(slog.DiscardHandler)) })
	}
	all.Wait()
	return errors.Join(errs...)
}
