package system

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
)

func TestAWidePrefixIsRefusedNamedAndNarrowed(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	leader := c.Leader()
	p := c.Nodes[leader]
	app, err := client.New(client.Options{Addr: p.Listen, Namespace: "shop:", RequestTimeout: patience})
	require.NoError(t, err)
	defer app.Close()
	loads := 0
	prices := cache.New(app, "price", func(context.Context, int) (int, error) {
		loads++
		return 1, nil
	})
	isCached := func() bool {
		before := loads
		_, err := prices.Get(t.Context(), 1)
		return assert.NoError(t, err) && loads == before
	}
	require.Eventually(t, isCached, patience, 20*time.Millisecond)

	requireRefusal(t, p, `cached rows have keys that begin with "shop:price:`, "durable", "add", "shop:")
	leasectl(t, p, "durable", "add", "shop:", "--force")
	require.False(t, isCached())
	requireRefusal(t, p, "nothing is cached under shop:price:", "doctor")
	require.Contains(t, leasectl(t, p, "durable", "add", "shop:cart:"), "adds nothing")

	carts, notes := storeValues(t, p, numbered("shop:cart:", 100)), storeValues(t, p, numbered("shop:note:", 7))
	stop := keepCounting(t, c.Listen(0), c.Listen(1), c.Listen(2))
	requireRefusal(t, p, "has 7 values outside", "durable", "narrow", "shop:", "shop:cart:")
	leasectl(t, p, "durable", "narrow", "shop:", "shop:cart:", "--force")
	counts := stop()
	require.Eventually(t, isCached, patience, 20*time.Millisecond)
	require.Zero(t, hitsOf(t, p, notes))

	require.NoError(t, c.Nodes[(leader+1)%3].Kill()) // the backups have kept the values too
	nc := dial(t, p.Listen)
	for key, count := range counts {
		require.Equal(t, []string{fmt.Sprint(count)}, send(t, nc, "incr "+key+" 0\r\n", 1))
	}
	require.Equal(t, 100, hitsOf(t, p, carts))
}

// keepCounting increases 16 durable counters through each node. No request may fail. stop returns their values.
func keepCounting(t *testing.T, addrs ...string) (stop func() map[string]int) {
	ctx, cancel := context.WithCancel(t.Context())
	var (
		running sync.WaitGroup
		mu      sync.Mutex
		counts  = make(map[string]int)
	)
	for i := range 16 * len(addrs) {
		key, nc := fmt.Sprint("shop:cart:count", i), dial(t, addrs[i%len(addrs)])
		require.Equal(t, []string{"STORED"}, send(t, nc, "set "+key+" 0 0 1\r\n0\r\n", 1))
		running.Go(func() {
			for n := 1; ctx.Err() == nil; n++ {
				if !assert.Equal(t, []string{fmt.Sprint(n)}, send(t, nc, "incr "+key+" 1\r\n", 1)) {
					return
				}
				mu.Lock()
				counts[key] = n
				mu.Unlock()
			}
		})
	}
	stop = func() map[string]int {
		cancel()
		running.Wait()
		return counts
	}
	t.Cleanup(func() { stop() })
	return stop
}
