package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/control"
)

// three starts a cluster of three voters that own the shards evenly.
func (o *observer) three() []*running {
	o.t.Helper()
	return o.threeWith(func(*Config) {})
}

// threeWith starts it with changed configurations.
func (o *observer) threeWith(change func(*Config)) []*running {
	o.t.Helper()
	start := func(node string, join ...string) *running {
		c := o.config(node, join...)
		change(&c)
		return o.start(c)
	}
	n1 := start("n1")
	o.allServed(5 * time.Second)
	join := n1.Addr().String()
	nodes := []*running{n1, start("n2", join), start("n3", join)}
	o.t.Log("even after", o.eventually("shards are even", 20*time.Second, func() bool {
		sum, by := o.served()
		return sum == 32 && by["n1"] <= 11 && by["n2"] <= 11 && by["n3"] <= 11
	}))
	o.t.Log("three voters after", o.eventually("all vote", 10*time.Second, func() bool { return allVote(nodes) }))
	return nodes
}

// allVote reports whether all nodes know all voters. Before that, the others may have no
// majority without the leader.
func allVote(nodes []*running) bool {
	for _, n := range nodes {
		if voters(raft.Configuration{Servers: n.servers()}) != len(nodes) {
			return false
		}
	}
	return true
}

// leaderOf returns the leader and the other nodes.
func leaderOf(t testing.TB, nodes []*running) (leads *running, others []*running) {
	t.Helper()
	for _, n := range nodes {
		if n.leaderID() == n.ID() {
			leads = n
		} else {
			others = append(others, n)
		}
	}
	require.NotNil(t, leads)
	return leads, others
}

// TestThreeNodes uses TCP and real time. Other tests run in a bubble of testing/synctest.
func TestThreeNodes(t *testing.T) {
	o := newObserver(t)
	o.net = nil
	nodes := o.three()
	for _, n := range nodes {
		n.View(func(st *control.State) { require.NoError(t, st.Check()) })
		m := n.Map()
		require.Len(t, m.Nodes, 3)
	}
}

func TestAnOwnerThatDiesIsReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		_, others := leaderOf(t, nodes)
		others[0].kill()
		took := o.allServed(5500 * time.Millisecond)
		t.Log("served again after", took)
		require.Greater(t, took, 2*time.Second, "the shards moved before the dead owner's session expired")
	})
}

func TestALeaderThatDiesIsReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		leader.kill()
		t.Log("served again after", o.allServed(5500*time.Millisecond))
		for _, n := range others {
			n.View(func(st *control.State) { require.NoError(t, st.Check()) })
		}

		// It restarts at another address, with the same command line.
		again := leader.cfg
		o.start(again)
		t.Log("even again after", o.eventually("shards are even", 10*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by[leader.ID()] >= 10
		}))
	})
}

func TestACleanStopReleasesTheShards(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, _ := leaderOf(t, nodes)
		require.NoError(t, leader.stopClean())
		took := o.allServed(5 * time.Second)
		t.Log("served again after", took)
		require.Less(t, took, 1500*time.Millisecond)
	})
}

func TestRemoveNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		require.NoError(t, others[0].stopClean())
		r, err := leader.Propose(within3s(t), control.RemoveMember{Node: others[0].ID()})
		require.NoError(t, err)
		require.Equal(t, control.OK, r.Code)
		o.eventually("it is out", 5*time.Second, func() bool { return len(leader.servers()) == 2 })
		o.allServed(5 * time.Second)

		// It does not join again by itself.
		require.ErrorContains(t, o.start(others[0].cfg).ends(), "was removed")
		require.Len(t, leader.servers(), 2)
		leader.View(func(st *control.State) { require.Len(t, st.Members, 2) })
	})
}
