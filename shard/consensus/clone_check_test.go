package consensus

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// A copy of a node's directory is started at another address while the node runs. It ends, and
// the node keeps its entry, its session and its shards.
func TestCopyOfARunningNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		n3 := nodes[2]
		require.NoError(t, n3.stopClean())
		c := n3.cfg
		c.Dir = t.TempDir()
		require.NoError(t, os.CopyFS(c.Dir, os.DirFS(n3.cfg.Dir)))
		n3.cfg.Cluster = n3.Addr().String()
		o.start(n3.cfg)
		o.eventually("n3 owns shards", 10*time.Second, func() bool { _, by := o.served(); return by["n3"] == 10 })
		session := func() (m control.Member) {
			nodes[0].View(func(st *control.State) { m = st.Members["n3"] })
			return m
		}
		before := session()
		for range 3 {
			require.ErrorContains(t, o.start(c).ends(), "another process runs as n3 with a copy of this data directory")
		}
		require.Equal(t, before, session())
		sum, by := o.served()
		require.Equal(t, 32, sum)
		require.GreaterOrEqual(t, by["n3"], 10)
	})
}

// A node is killed and starts at another address. The last renewals of its former process arrive after that, and do not
// make it a copy.
func TestLateRenewalsOfFormerProcess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, others := leaderOf(t, nodes)
		n := others[0]
		var id shard.Session
		var s control.Session
		leader.View(func(st *control.State) {
			id = st.Members[n.ID()].Session
			s = st.Sessions[id]
		})
		n.kill()
		n = o.start(n.cfg)
		for i := range uint64(3) {
			time.Sleep(idleEvery + 50*time.Millisecond)
			renewal := control.Renewal{Session: id, Seq: s.Seq + 100 + i}
			_, err := leader.Propose(within3s(t), control.Renew{Renewals: []control.Renewal{renewal}})
			require.NoError(t, err)
		}
		o.eventually("it starts", 20*time.Second, func() bool { return isClosed(n.started) })
	})
}

// Two of five voters run, and a copy of one of them starts. It does not vote as long as the other
// one hears from the original.
func TestACopyDoesNotVote(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		join := nodes[0].Addr().String()
		nodes = append(nodes, o.start(o.config("n4", join)), o.start(o.config("n5", join)))
		o.eventually("all vote", 10*time.Second, func() bool { return started(nodes) && allVote(nodes) })
		n5 := nodes[4]
		require.NoError(t, n5.stopClean())
		c := n5.cfg
		c.Dir = t.TempDir()
		require.NoError(t, os.CopyFS(c.Dir, os.DirFS(n5.cfg.Dir)))
		n5.cfg.Cluster = n5.Addr().String()
		n5 = o.start(n5.cfg)
		o.eventually("n5 owns shards", 10*time.Second, func() bool { _, by := o.served(); return by["n5"] > 0 })
		for _, n := range nodes[:3] {
			n.kill()
		}
		time.Sleep(10 * time.Second)
		clone := o.start(c)
		time.Sleep(time.Minute)
		require.False(t, isClosed(clone.started))
		require.Contains(t, clone.Waiting(), "former process")
		n5.kill()
		o.eventually("it starts when the original has ended", 10*time.Second, func() bool { return isClosed(clone.started) })
	})
}
