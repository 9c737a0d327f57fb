//go:build !race

package plainclients

import (
	"time"

	"github.com/stretchr/testify/require"
)

const takeover = 2 * durableSession

// durableFaults would each lose ordinary values.
func (c *cluster) durableFaults() []func() {
	return []func(){
		func() { c.crash(c.rng.IntN(nodes), 0) },
		func() { c.crash(c.Leader(), takeover) },
		func() { c.stall(takeover) },
		c.isolate,
		c.restartAll,
		func() {
			c.logf("all shards are flushed, and come into doubt")
			c.leasectl("flush")
			c.leasectl("flush", "--doubt")
		},
	}
}

func (c *cluster) crash(node int, away time.Duration) {
	c.logf("%s is killed, and starts after %v", name(node), away)
	require.NoError(c.t, c.Nodes[node].Kill())
	time.Sleep(away)
	c.Start(node)
}

// isolate leaves the node its clients.
func (c *cluster) isolate() {
	node := c.rng.IntN(nodes)
	c.logf("%s is cut off from the others for %v", name(node), takeover)
	c.lab.CutBoth(node, (node+1)%nodes)
	c.lab.CutBoth(node, (node+2)%nodes)
	time.Sleep(takeover)
	c.lab.Heal()
}

func (c *cluster) restartAll() {
	c.logf("all nodes restart at once")
	c.stopAll()
	for node := range nodes {
		c.Spawn(node)
	}
	for node := range nodes {
		c.AwaitReady(node)
	}
}
