package system

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// smallNode has four partitions of ten segments, about as a node with 64 MiB and the usual largest item.
func smallNode() process.Options {
	return warmNode("--shards", "256", "--memory", "16MiB", "--max-item-size", "64KiB", "--session-ttl", "5s")
}

// fillUntilEviction stores values until a node evicts one, and returns their keys.
func fillUntilEviction(t *testing.T, nodes ...*process.Process) (keys []string) {
	evictions := func() (n float64) {
		for _, p := range nodes {
			n += metric(t, p, "leasecache_evictions_total")
		}
		return n
	}
	for before := evictions(); evictions() == before; {
		keys = append(keys, storeValues(t, nodes[0], numbered(fmt.Sprint(len(keys), "-"), 25*len(nodes)))...)
	}
	return keys
}

func TestClusterUsesItsMemory(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	c := process.StartCluster(t, smallNode())
	alone := len(fillUntilEviction(t, c.Nodes[0]))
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
	require.Greater(t, len(fillUntilEviction(t, c.Nodes...)), 3*alone*9/10, "after joins")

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
	require.Greater(t, len(fillUntilEviction(t, c.Nodes...)), 4*alone*9/10, "after a crash of all")
}
