package consensus

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// startSettled starts nodes that rest after crashes, and lets the votes and shards settle.
func (o *observer) startSettled(count int) (nodes []*running) {
	var join []string
	for i := range count {
		c := o.config(fmt.Sprint("n", i+1), join...)
		c.Memory, c.CrashRest = 64<<20, time.Minute
		nodes = append(nodes, o.start(c))
		join = []string{nodes[0].Addr().String()}
	}
	time.Sleep(15 * time.Second)
	return nodes
}

// startAgain returns how many shards an ended node serves some seconds after its next start.
func (o *observer) startAgain(n *running) (*running, int) {
	c := n.cfg
	c.Cluster = n.Addr().String()
	n = o.start(c)
	time.Sleep(10 * time.Second)
	_, by := o.served()
	return n, by[n.ID()]
}

func TestVotersThatDieInTurnAreReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.startSettled(7)
		victims := nodes[0].voterIDs()[:3] // the first one leads
		for _, n := range nodes {
			if slices.Contains(victims, n.ID()) {
				n.kill()
				time.Sleep(15 * time.Second)
			}
		}
		o.allServed(time.Second)
	})
}

func TestANodeThatKeepsCrashingRests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n, shards := o.startSettled(3)[2], 0
		for crash := 1; crash <= restFrom; crash++ {
			n.kill()
			n, shards = o.startAgain(n)
			require.Equal(t, crash == restFrom, shards == 0, "%d shards after crash %d", shards, crash)
		}
		o.allServed(time.Second)
		require.EqualValues(t, restFrom, n.Operator().Gauges().Crashes)
		require.EqualValues(t, 64<<20, n.Operator().Overview().Nodes[2].Memory())
		o.eventually("the rest ends", time.Minute, func() bool { _, by := o.served(); return by["n3"] >= 10 })

		n.kill()
		n, shards = o.startAgain(n)
		require.Zero(t, shards)
		require.NoError(t, n.stopClean())
		n, shards = o.startAgain(n)
		require.GreaterOrEqual(t, shards, 10, "a planned restart is not delayed")
		require.Zero(t, n.Operator().Gauges().Crashes)
	})
}

func TestNodesDoNotRestIfAllCrash(t *testing.T) {
	for _, count := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			o := newObserver(t)
			nodes := o.startSettled(count)
			for range restFrom {
				for _, n := range nodes {
					n.kill()
				}
				time.Sleep(5 * time.Second) // until the sessions of the killed hosts have ended
				for i, n := range nodes {
					nodes[i], _ = o.startAgain(n)
				}
				o.allServed(time.Second)
			}
		})
	}
}

func TestTheOnlyMemberSeldomWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.startSettled(1)[0]
		entriesIn := func(d time.Duration) uint64 {
			before := n.Operator().Gauges().Applied
			time.Sleep(d)
			return n.Operator().Gauges().Applied - before
		}
		require.InDelta(t, 3, entriesIn(3*soleRenewEvery), 1)
		session := n.Operator().Overview().Nodes[0].Session
		o.start(o.config("n2", n.Addr().String()))
		time.Sleep(10 * time.Second)
		require.Equal(t, session, n.Operator().Overview().Nodes[0].Session)
		o.allServed(time.Second)
	})
}

func TestVanishedDirectoryIsNoticed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newObserver(t).startSettled(1)[0]
		require.False(t, n.Operator().Gauges().DirVanished)
		require.NoError(t, os.RemoveAll(n.cfg.Dir))
		time.Sleep(2 * watchDirectoryEvery)
		require.True(t, n.Operator().Gauges().DirVanished)
	})
}
