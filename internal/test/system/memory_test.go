package system

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// smallNode has four partitions of ten segments, about as a node with 64 MiB and the usual largest item.
func smallNode() process.Options {
	return warmNode("--shards", "256", "--memory", "16MiB", "--max-item-size", "64KiB", "--session-ttl", "5s")
}

// fillUntilEviction stores values until each node has evicted one. It returns the fewest values that a node held at its
// first eviction. The cluster's sum would also depend on which shards each node has got, because the keys do not spread
// quite evenly.
func fillUntilEviction(t *testing.T, nodes ...*process.Process) (fewest int) {
	const evictions = "leasecache_evictions_total"
	filling := make(map[*process.Process]float64) // with their evictions so far
	for _, p := range nodes {
		filling[p] = metric(t, p, evictions)
	}
	fewest = math.MaxInt
	for round := 0; len(filling) > 0; round++ {
		storeValues(t, nodes[0], numbered(fmt.Sprint(round, "-"), 25*len(nodes)))
		for p, before := range filling {
			if metric(t, p, evictions) > before {
				fewest = min(fewest, int(metric(t, p, "leasecache_items")))
				delete(filling, p)
			}
		}
	}
	return fewest
}

func TestClusterUsesItsMemory(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	c := process.StartCluster(t, smallNode())
	alone := fillUntilEviction(t, c.Nodes[0])
	require.Greater(t, alone*valueBytes, 10<<20)
	flush := func() {
		require.Equal(t, "OK", sendTo(t, c.Nodes[0], "flush_all"))
		for _, p := range c.Nodes {
			c.Await("the flushed values are freed", func() error {
				if n := metric(t, p, "leasecache_items"); n > 8 { // a partition with less than 16 KiB is not swept
					return fmt.Errorf("%v are left", n)
				}
				return nil
			})
		}
	}

	flush()
	c.Add(smallNode())
	c.Add(smallNode())
	c.AwaitEven()
	require.Greater(t, fillUntilEviction(t, c.Nodes...), alone*9/10, "after joins")

	flush()
	c.AwaitVoters()
	keys := storeValues(t, c.Nodes[0], numbered("k", 3*alone*6/10))
	hitsOf(t, c.Nodes[0], keys[:len(keys)/2]) // these move to other segments than the rest
	for i := range c.Nodes {
		require.NoError(t, c.Nodes[i].Stop())
		c.Start(i)
		c.AwaitEven()
	}
	require.GreaterOrEqual(t, hitsOf(t, c.Nodes[0], keys), len(keys)*99/100, "through a rolling restart")

	c.Add(smallNode())
	c.AwaitEven()
	for _, p := range c.Nodes {
		require.NoError(t, p.Kill())
	}
	for i := range c.Nodes {
		c.Spawn(i)
	}
	for i := range c.Nodes {
		c.AwaitReady(i)
	}
	c.AwaitEven()
	require.Greater(t, fillUntilEviction(t, c.Nodes...), alone*9/10, "after a crash of all")
}
