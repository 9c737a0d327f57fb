package consensus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

func TestOneNodeFormsACluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config(""))
		t.Log("served after", o.allServed(5*time.Second))
		n.View(func(st *control.State) {
			require.NoError(t, st.Check())
			require.Equal(t, n.ID(), st.Leader)
			require.NoError(t, shard.CheckName(st.Cluster))
		})
		m := n.Map()
		require.NoError(t, m.Check())
		require.EqualValues(t, 32, m.Shards)
		require.NoError(t, n.stopClean())
		require.NoError(t, <-n.ended)
		sum, _ := o.served()
		require.Zero(t, sum)
	})
}

func TestRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		cluster := n.Map().Cluster
		require.NoError(t, n.stopClean())

		again := n.cfg
		again.NodeID, again.Shards = "", 0
		n = o.start(again)
		t.Log("after a clean stop served after", o.allServed(3*time.Second))
		require.Equal(t, cluster, n.Map().Cluster)
		require.Equal(t, "n1", n.ID())
		require.NoError(t, n.raft.Snapshot().Error())
		n.end(errKilled) // with its host, as at the end of a process
		<-n.done
		require.ErrorIs(t, <-n.ended, errKilled)

		// The lock shows that the process has ended, so the session need not expire.
		n = o.start(again)
		t.Log("after a crash served after", o.allServed(2500*time.Millisecond))
		require.Equal(t, cluster, n.Map().Cluster)
	})
}

func TestAShardThatCannotBeOpenedGetsAnotherEpoch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n, err := Open(o.config("n1"))
		require.NoError(t, err)
		r := &running{Node: n, host: o.host("n1"), ended: make(chan error, 1)}
		r.host.refuse[7] = 2
		go func() { r.ended <- n.Run(r.host) }()
		t.Cleanup(func() { _ = r.stopClean() })
		o.allServed(5 * time.Second)
		m := n.Map()
		require.Equal(t, m.Epochs[6]+2, m.Epochs[7])
	})
}

// A host that finds its session expired before the agent does has dropped everything: the
// session is released, and another begins.
func TestAHostWhoseSessionExpiredFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		o.mu.Lock()
		before := n.host.session
		n.host.expired = true
		o.mu.Unlock()
		o.eventually("all shards are opened again", 3*time.Second, func() bool {
			o.mu.Lock()
			defer o.mu.Unlock()
			return n.host.session > before && len(n.host.open) == 32
		})
	})
}

// Raft's warnings about an empty log are normal, and not logged as warnings; others are.
// A clock may show 0 for a while, as one that starts with the process does.
func TestRenewalsWhileTheClockShowsZero(t *testing.T) {
	o := newObserver(t)
	o.net = nil
	clock := processClock()
	o.clock = func() control.Reading {
		now := clock()
		return control.Reading{Mono: now.Mono / control.Mono(time.Second) * control.Mono(time.Second), Wall: now.Wall}
	}
	n := o.start(o.config("n1"))
	o.allServed(10 * time.Second)
	time.Sleep(200 * time.Millisecond)
	n.fsm.view(func(st *control.State) { require.Less(t, st.Index, uint64(50)) })
}

func TestStopBeforeRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n, err := Open(o.config("n1"))
		require.NoError(t, err)
		require.NoError(t, n.Enter(t.Context()))
		require.NoError(t, n.Stop(within10s(t)))
		require.NoError(t, n.Run(o.host("n1")))
	})
}
