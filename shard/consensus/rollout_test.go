package consensus

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
)

// Three nodes are replaced on empty directories one after the other, as soon as the new one
// allows it. The old ones die, or stop cleanly and leave.
func TestRolloutWithoutLastingDisks(t *testing.T) {
	process.NeedsTime(t)
	for _, clean := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			o := newObserver(t)
			var nodes []*running
			for _, host := range []string{"a", "b", "c"} {
				c := o.config("", "a:1", "b:1", "c:1").at(host)
				c.LeaveOnStop = clean
				nodes = append(nodes, o.start(c))
			}
			o.eventually("all vote", 30*time.Second, func() bool { return started(nodes) && allVote(nodes) })
			cluster := nodes[0].Map().Cluster
			for i, old := range nodes {
				if clean {
					require.NoError(t, old.stopClean())
				} else {
					old.kill()
					require.NoError(t, os.RemoveAll(old.cfg.Dir))
				}
				n := o.start(old.cfg)
				nodes[i] = n
				o.eventually("it serves", time.Minute, func() bool { _, by := o.served(); return by[n.ID()] > 0 })
				if !clean {
					o.eventually("it names the dead voter", 5*time.Second, func() bool {
						err := n.Operator().HoldRollout()
						return err != nil && strings.HasSuffix(err.Error(), "cannot lose another one yet: waiting for "+old.ID()+", or for others to vote instead")
					})
				}
				o.eventually("it allows the next", 2*time.Minute, func() bool { return n.Operator().HoldRollout() == nil })
				for _, n := range nodes {
					require.NoError(t, n.Operator().HoldRollout())
					require.NotEmpty(t, n.leaderID())
				}
			}
			require.Equal(t, cluster, nodes[0].Map().Cluster)
		})
	}
}

// The only voter of two nodes leaves, and the other one goes on alone.
func TestTheOnlyVoterLeaves(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		c := o.config("n1")
		c.LeaveOnStop = true
		n1 := o.start(c)
		o.allServed(5 * time.Second)
		o.start(o.config("n2", n1.Addr().String()))
		o.eventually("n2 owns shards", 10*time.Second, func() bool { _, by := o.served(); return by["n2"] == 16 })
		time.Sleep(time.Second)
		require.NoError(t, n1.stopClean())
		o.eventually("n2 serves alone", 10*time.Second, func() bool { _, by := o.served(); return by["n2"] == 32 })
	})
}
