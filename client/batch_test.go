package client

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestBatchPassesHangingNode: a node hangs, and the client's only connection to it is busy. The dial for another
// one hangs too, and must not delay the requests for the other node.
func TestBatchPassesHangingNode(t *testing.T) {
	for name, test := range map[string]struct {
		verb string
		send func(ctx context.Context, c *Client, keys []string)
	}{
		"GetMulti by lists": {"lease-get", func(ctx context.Context, c *Client, keys []string) { _, _ = c.GetMulti(ctx, keys, own) }},
		"GetMulti by lg":    {"lg", func(ctx context.Context, c *Client, keys []string) { _, _ = c.GetMulti(ctx, keys, own, WithStale()) }},
		"Invalidate":        {"ld", func(ctx context.Context, c *Client, keys []string) { _ = c.Invalidate(ctx, keys...) }},
	} {
		t.Run(name, func(t *testing.T) {
			fs := newFakes(t, 2)
			var hangs atomic.Bool
			var dials atomic.Int64 // that hang
			c := fs.client(func(o *Options) {
				o.PoolSize = 8
				o.DialTimeout, o.RequestTimeout, o.StallTimeout = time.Hour, time.Hour, time.Hour
				o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					if addr == fs.addr(1) && hangs.Load() {
						dials.Add(1)
						<-ctx.Done()
					}
					return new(net.Dialer).DialContext(ctx, "tcp", addr)
				}
			})
			keys := []string{fs.key(1, 0), fs.key(1, 1), fs.key(0, 0), fs.key(0, 1)}
			for _, key := range keys {
				get(t, c, key)
			}
			hangs.Store(true)
			fs.list[1].handle(func(query) (string, bool) { return silent, true })
			fs.list[0].on("ld", "HD")

			var calls sync.WaitGroup
			defer calls.Wait()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			require.Eventually(t, func() bool { // until no connection is idle
				calls.Go(func() { _, _ = c.Peek(ctx, keys[0]) })
				return dials.Load() > 0
			}, time.Minute, 10*time.Millisecond)
			before := len(fs.list[0].seen(test.verb))
			calls.Go(func() { test.send(ctx, c, keys) })
			fs.list[0].eventually(test.verb, before+1)
		})
	}
}

// TestBatchesAddConnections: a batch that finds the connection to a node busy makes the client open another one.
func TestBatchesAddConnections(t *testing.T) {
	fs := newFakes(t, 2)
	c := fs.client(func(o *Options) { o.PoolSize, o.RequestTimeout, o.StallTimeout = 2, time.Hour, time.Hour })
	keys := []string{fs.key(0, 0), fs.key(1, 0)}
	fs.serve(1, fs.list[1], func(query) (string, bool) { return silent, true })

	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	require.Eventually(t, func() bool {
		calls.Go(func() { _, _ = c.GetMulti(ctx, keys, own) })
		return c.router.Owner([]byte(keys[1])).Reads.Complete()
	}, time.Minute, 10*time.Millisecond)
}
