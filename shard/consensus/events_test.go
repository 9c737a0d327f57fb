package consensus

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// The log of the leader says what happened to other nodes.
func TestEventsOfNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var log logBuffer
		nodes := o.threeWith(func(c *Config) { c.Logger = log.logger() })
		leader, others := leaderOf(t, nodes)
		logged := func(text string) {
			t.Helper()
			o.eventually(text, 30*time.Second, func() bool { return log.has(text) })
		}
		lost, other := others[0], others[1]
		logged(`msg="a node has joined" node=` + lost.ID())
		lost.kill()
		logged(`level=WARN msg="a node is lost: its session has expired" node=` + lost.ID())
		require.True(t, log.has("now_at="+min(leader.ID(), other.ID())+":"))
		lost = o.start(lost.cfg)
		logged(`msg="a node is back" node=` + lost.ID())
		o.eventually("all vote", 30*time.Second, func() bool { return isClosed(lost.started) && allVote([]*running{leader, other, lost}) })
		log.reset()

		require.NoError(t, leader.Operator().Drain(within3s(t), other.ID(), true))
		logged(`msg="a node is being drained" node=` + other.ID())
		logged(`msg="a node is drained: it owns no shard" node=` + other.ID())
		require.NoError(t, leader.Operator().Drain(within3s(t), other.ID(), false))
		logged(`msg="the drain of a node has ended: it gets shards again" node=` + other.ID())
		require.NoError(t, other.stopClean())
		logged(`msg="a node has stopped" node=` + other.ID())
		o.start(other.cfg)
		logged(`msg="a node is back" node=` + other.ID())
		require.False(t, log.has("is lost"), "a clean restart loses no node")
		require.False(t, log.has("level=ERROR"), "nor is it an error")
	})
}

// All nodes of a cluster are stopped. The last one cannot release its session, and gives no advice for
// the loss of the others.
func TestTheLastNodeStops(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var log logBuffer
		nodes := o.threeWith(func(c *Config) { c.Logger = log.logger() })
		for _, n := range nodes[:2] {
			require.NoError(t, n.stopClean())
		}
		o.eventually("no node leads", 2*time.Second, func() bool { _, ok, _ := nodes[2].Leader(); return !ok })
		require.NoError(t, nodes[2].stopClean())
		// The node may have led until a moment ago; then the error is another one than "no leader".
		require.True(t, log.has(`msg="cannot release the session; other nodes wait until it expires" error=`))
		require.False(t, log.has("leasectl recover"))
	})
}

// Each node has all addresses in --join. Two are lost, and the reason for the missing leader has one error
// for each.
func TestLostNodesAreExplainedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var nodes []*running
		for _, host := range []string{"a", "b", "c"} {
			nodes = append(nodes, o.start(o.config("", "a:1", "b:1", "c:1").at(host)))
		}
		o.eventually("all vote", 30*time.Second, func() bool { return started(nodes) && allVote(nodes) })
		nodes[0].kill()
		nodes[1].kill()
		var why string
		o.eventually("both are tried in both ways", 10*time.Second, func() bool {
			nodes[2].contacts.mu.Lock()
			tried := nodes[2].contacts.joins["a:1"] != nil && nodes[2].contacts.joins["b:1"] != nil
			nodes[2].contacts.mu.Unlock()
			_, _, why = nodes[2].Leader()
			return tried && strings.Count(why, ": reach ") == 2
		})
		require.Equal(t, 2, strings.Count(why, "connection refused"), why)
	})
}
