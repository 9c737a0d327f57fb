package consensus

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

func within10s(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func refusal(t *testing.T, err error, sentence string) {
	t.Helper()
	var r *control.Refusal
	require.ErrorAs(t, err, &r)
	require.ErrorContains(t, err, sentence)
}

func TestOperatorOnAnyNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		_, others := leaderOf(t, nodes)
		asked, other := others[0].Operator(), others[1]

		o.eventually("all sessions were renewed", 5*time.Second, func() bool {
			for _, m := range asked.Overview().Nodes {
				if m.Heard < 0 || m.Heard > 2*time.Second {
					return false
				}
			}
			return true
		})
		v := asked.Overview()
		require.Equal(t, others[0].ID(), v.Node)
		require.NotEmpty(t, v.Leader)
		require.Empty(t, v.Why)
		require.Len(t, v.Nodes, 3)
		sum := 0
		for _, m := range v.Nodes {
			require.True(t, m.Votes)
			require.NotZero(t, m.Session)
			require.NotEmpty(t, m.Peer)
			require.Equal(t, 3*time.Second, m.TTL)
			sum += m.Shards
		}
		require.Equal(t, 32, sum)
		g := asked.Gauges()
		require.False(t, g.Leads)
		require.NotZero(t, g.Term)
		require.Greater(t, g.SessionLeft, time.Second)
		require.InDelta(t, 11, g.Owned, 1)

		// A drained node owns nothing; then it gets its part again.
		require.NoError(t, asked.Drain(within10s(t), other.ID(), true))
		o.eventually("it is empty", 20*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by[other.ID()] == 0
		})
		require.NotZero(t, other.Operator().Gauges().Moved)
		refusal(t, asked.Move(within10s(t), 0, other.ID()), "`leasectl drain "+other.ID()+" --undo` first")
		require.NoError(t, asked.Drain(within10s(t), other.ID(), false))
		o.eventually("it has its part", 20*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by[other.ID()] >= 10
		})
	})
}

// A node keeps its session; its next one has the new length.
func TestOperatorChangesTheTTL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		cfg := o.config("n1")
		n := o.start(cfg)
		o.allServed(5 * time.Second)
		refusal(t, n.Operator().SetTTL(within10s(t), time.Minute), "the maximum is 30s")
		for range 2 { // a repetition changes nothing
			require.NoError(t, n.Operator().SetTTL(within10s(t), 5*time.Second))
			v := n.Operator().Overview()
			require.Equal(t, 5*time.Second, v.Settings.TTL)
			require.EqualValues(t, 1, v.Settings.Changes)
			require.Equal(t, 3*time.Second, v.Nodes[0].TTL)
		}
		require.NoError(t, n.stopClean())
		n = o.start(cfg)
		o.allServed(5 * time.Second)
		require.Equal(t, 5*time.Second, n.Operator().Overview().Nodes[0].TTL)
	})
}

func TestOperatorMovesAShard(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		asked := nodes[0].Operator()
		o.eventually("nothing moves", 20*time.Second, func() bool {
			for _, s := range asked.Overview().Shards {
				if s.To != "" {
					return false
				}
			}
			return true
		})
		was := asked.Overview().Shards[0]
		to := "n2"
		if was.Owner == to {
			to = "n3"
		}
		require.NoError(t, asked.Move(within10s(t), 0, to))
		is := asked.Overview().Shards[0]
		require.Equal(t, to, is.Owner)
		require.Greater(t, is.Epoch, was.Epoch)

		refusal(t, asked.Move(within10s(t), 0, to), to+" already owns shard 0")
		refusal(t, asked.Move(within10s(t), 32, to), "they are numbered from 0 to 31")
		refusal(t, asked.Move(within10s(t), shard.ID(1), "n9"), "there is no node n9: `leasectl nodes` lists them")
	})
}

func TestOperatorRemovesANode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		gone, stays := others[0], others[1]
		asked := leader.Operator()
		refusal(t, removeBy(t, asked, gone), "`leasectl drain "+gone.ID()+"` first")
		_, err := asked.Forget(within10s(t), "n9")
		refusal(t, err, "there is no node n9")
		gone.kill()
		o.allServed(20 * time.Second)

		// The other one is needed for a majority, even without shards.
		require.NoError(t, asked.Drain(within10s(t), stays.ID(), true))
		o.eventually("it is empty", 20*time.Second, func() bool {
			v := asked.Overview()
			m, err := find(&v, stays.ID())
			return err == nil && m.Shards == 0
		})
		refusal(t, removeBy(t, asked, stays),
			"without "+stays.ID()+" only 1 of 2 voters can be reached, which is no majority: start "+gone.ID()+" first, or remove it instead")
		refusal(t, asked.Drain(within10s(t), leader.ID(), true), "no other node can take the shards of "+leader.ID())

		left, err := asked.Forget(within10s(t), gone.ID())
		require.NoError(t, err)
		require.Contains(t, left, "are left, and only one of them votes")
		// A node whose State lags replies with the agreed state all the same.
		refusal(t, removeBy(t, stays.Operator(), gone), "there is no node")
		refusal(t, stays.Operator().Drain(within10s(t), gone.ID(), false), "there is no node")
		o.eventually("it is out", 5*time.Second, func() bool { return len(leader.servers()) == 2 && len(asked.Overview().Nodes) == 2 })
		o.eventually("of two one votes", 5*time.Second, func() bool { return len(leader.voterIDs()) == 1 })
		require.Equal(t, []string{leader.ID()}, leader.voterIDs())
	})
}

func removeBy(t *testing.T, asked Operator, node *running) error {
	t.Helper()
	_, err := asked.Forget(within10s(t), node.ID())
	return err
}

// The operator's view does not depend on a State that lags behind.
func TestOperatorOnANodeThatLags(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		asked, node := others[0].Operator(), others[1].ID()
		for i := range 20 {
			require.NoError(t, leader.Operator().Drain(within10s(t), node, i%2 == 0))
			v, err := asked.upToDate(within10s(t))
			require.NoError(t, err)
			m, err := find(&v, node)
			require.NoError(t, err)
			require.Equal(t, i%2 == 0, m.Draining)
		}
	})
}

func TestOperatorWithoutAMajority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		nodes[0].kill()
		nodes[1].kill()
		asked := nodes[2].Operator()
		o.eventually("it knows of no leader", 5*time.Second, func() bool { return asked.Overview().Leader == "" })
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		require.ErrorIs(t, asked.Drain(ctx, "n2", true), ErrNoLeader)
	})
}
