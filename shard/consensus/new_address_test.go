//go:build !race

// Nodes that restart at other addresses. Raft 1.7.3 has a data race there: the leader's main
// goroutine changes the address of a peer (startStopReplication, under a lock) while the peer's
// goroutine reads its id without one (updateLastAppended). The id does not change, so that is
// harmless. `make unraced` runs these tests without the race detector.

package consensus

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
)

// All nodes die and restart, two of them at other addresses, which the leader learns only
// through the third node, or they from each other.
func TestAllDieAtOnce(t *testing.T) {
	process.NeedsTime(t)
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		for _, n := range nodes {
			n.kill()
		}
		nodes[0].cfg.Cluster = nodes[0].Addr().String()
		for i, n := range nodes {
			nodes[i] = o.start(n.cfg)
		}
		t.Log("served again after", o.allServed(9*time.Second))
		t.Log("even again after", o.eventually("shards are even", 10*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by["n1"] >= 10 && by["n2"] >= 10 && by["n3"] >= 10
		}))
	})
}

// No node is at the address in the logs. The nodes report what is missing, and find each other
// through --join.
func TestAllRestartAtNewAddresses(t *testing.T) {
	process.NeedsTime(t)
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		for _, n := range nodes {
			n.kill()
		}
		for i, n := range nodes[:2] {
			nodes[i] = o.start(n.cfg)
			nodes[i].cfg.Join = nil
		}
		o.eventually("the reason says what to do", 10*time.Second, func() bool {
			_, ok, why := nodes[0].Leader()
			return !ok && strings.HasPrefix(why, "1 of 3 voters reachable; waiting for n2 or n3 (n2: ") &&
				strings.Contains(why, "; if they are at other addresses now, start this node with --join and the address of one;") &&
				strings.HasSuffix(why, "`leasectl recover` says what to do")
		})
		require.NoError(t, nodes[1].stopClean())

		nodes[1].cfg.Join = []string{nodes[0].Addr().String()}
		nodes[1] = o.start(nodes[1].cfg)
		t.Log("two of them serve after", o.allServed(30*time.Second))
		nodes[2].cfg.Join = []string{"127.0.0.1:1", nodes[1].Addr().String()}
		nodes[2] = o.start(nodes[2].cfg)
		t.Log("even again after", o.eventually("shards are even", 30*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by["n1"] >= 10 && by["n2"] >= 10 && by["n3"] >= 10
		}))
		o.eventually("all know all addresses", 10*time.Second, func() bool {
			for _, n := range nodes {
				for _, other := range nodes {
					if addr, _ := n.address(other.ID()); addr != other.Addr().String() && n != other {
						return false
					}
				}
			}
			return true
		})
	})
}
