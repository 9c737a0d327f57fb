package connector

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/sqlcache/internal/barrier"
)

// An Update of the connector's client writes through the pool of its fence, which the connector does not see. It gets a
// barrier like a write through the connector, because the program would otherwise not read its own write:
//
//	1: A's Update commits, and returns. 2: the follower has not got there. 3: A's cached query hits the old row.

// ExpectUpdate implements hook.Connector.
func (k *Connector) ExpectUpdate(ctx context.Context) {
	if !isEventual(ctx) {
		k.tracked.ExpectBarrier()
	}
}

// AwaitUpdate implements hook.Connector. A failed update always gets its barrier, for the reason that Conn.ran gives.
func (k *Connector) AwaitUpdate(ctx context.Context, isCommitted bool) {
	if isCommitted && isEventual(ctx) {
		return
	}
	began := time.Now()
	k.barriers.Await(ctx, k.barriers.Request(barrier.Scope{}), nil)
	k.hooks.Payback.Wait("Update", time.Since(began))
}
