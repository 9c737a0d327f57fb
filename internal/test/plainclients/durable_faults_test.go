//go:build !race

package plainclients

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

const takeover = 2 * durableSession

// durableFaults would each lose ordinary values.
func (c *cluster) durableFaults() []func() {
	return []func(){
		func() { c.crash(c.rng.IntN(nodes), 0) },
		func() { c.crash(c.Leader(), takeover) },
		func() { c.stall(takeover) },
		func() { c.crashAll() },
		func() { c.crashAll(c.rng.IntN(nodes)) },
		c.isolate,
		c.blockLeader,
		c.restartTwo,
		c.restartAll,
		c.moveDirectories,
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

// crashAll also empties the logs in the journals of some nodes.
func (c *cluster) crashAll(damaged ...int) {
	c.logf("all nodes are killed at once")
	for _, p := range c.Nodes {
		require.NoError(c.t, p.Signal(syscall.SIGKILL))
	}
	for _, p := range c.Nodes {
		_, err := p.Wait(process.StopTimeout)
		require.NoError(c.t, err)
	}
	for _, node := range damaged {
		c.logf("the logs in the journal of %s are emptied", name(node))
		c.EmptyJournalLogs(node)
	}
	c.start(allNodes...)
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

// blockLeader leaves the leader its own connections, so raft sees no fault, while no other node can renew its session.
func (c *cluster) blockLeader() {
	leader := c.Leader()
	c.logf("the cluster port of the leader %s drops packets for %v", name(leader), takeover)
	c.lab.CutPort((leader+1)%nodes, leader, clusterPort)
	c.lab.CutPort((leader+2)%nodes, leader, clusterPort)
	time.Sleep(takeover)
	c.lab.Heal()
	require.Contains(c.t, c.Nodes[leader].Log(), "handing the leadership over")
}

func (c *cluster) restartTwo() {
	two := c.rng.Perm(nodes)[:2]
	c.logf("%s and %s stop at once, and start after %v", name(two[0]), name(two[1]), takeover)
	c.stop(two...)
	time.Sleep(takeover)
	c.start(two...)
}

// restartAll also kills each node while it has loaded its values, and waits alone for a majority.
func (c *cluster) restartAll() {
	c.logf("all nodes stop at once, and each is killed in its first start")
	c.stop(allNodes...)
	for node := range nodes {
		c.Spawn(node)
		c.Await("the journal", func() error {
			if !strings.Contains(c.Nodes[node].Log(), "loaded the durable values") {
				return errors.New("not loaded")
			}
			return nil
		})
		require.NoError(c.t, c.Nodes[node].Kill())
	}
	c.start(allNodes...)
}

// moveDirectories follows the manual's steps on all nodes at once.
func (c *cluster) moveDirectories() {
	c.logf("all nodes stop at once, and start on copies of their directories")
	c.stop(allNodes...)
	for node := range nodes {
		moved := process.DataDir(c.t)
		require.NoError(c.t, os.CopyFS(moved, os.DirFS(c.DataDir(node))))
		c.Options(node).DataDir = moved
		c.Options(node).Env = []string{"LEASECACHED_COPIED_DURABLE_VALUES=load"}
	}
	c.start(allNodes...)
}

func (c *cluster) start(some ...int) {
	for _, node := range some {
		c.Spawn(node)
	}
	for _, node := range some {
		c.AwaitReady(node)
	}
}
