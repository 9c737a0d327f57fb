package consensus

import (
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/control"
)

// at gives a configuration a fixed address in the simulated network.
func (c Config) at(host string) Config {
	c.Cluster = host + ":1"
	return c
}

// Three nodes with one command line start in any order, at any time, and form one cluster.
func TestOneCommandLineForAll(t *testing.T) {
	hosts := []string{"a", "b", "c"}
	for seed := range uint64(8) {
		bubble.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			o := newObserver(t)
			var nodes []*running
			for _, i := range r.Perm(3) {
				time.Sleep(time.Duration(r.Int64N(int64(3 * time.Second))))
				c := o.config("", "a:1", "b:1", "c:1").at(hosts[i])
				if seed%2 == 1 { // a headless service: one name for all
					c.Join, c.BootstrapExpect = []string{"all:1"}, 3
					late := time.Now().Add(time.Duration(r.Int64N(int64(time.Second))))
					c.lookup = lookupLate(late, hosts)
				}
				nodes = append(nodes, o.start(c))
			}
			o.eventually("all serve", 30*time.Second, func() bool {
				sum, by := o.served()
				return sum == 32 && len(by) == 3
			})
			for _, n := range nodes {
				n.View(func(st *control.State) { require.Len(t, st.Members, 3) })
				require.Equal(t, nodes[0].Map().Cluster, n.Map().Cluster)
			}
		})
	}
}

// Of three nodes that formed a cluster together, one is down, and two return with empty
// directories. They wait for it: the other one has the cluster's data.
func TestEmptyNodesWaitForTheThird(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var nodes []*running
		for _, host := range []string{"a", "b", "c"} {
			nodes = append(nodes, o.start(o.config("n"+host, "a:1", "b:1", "c:1").at(host)))
		}
		o.eventually("all vote", 30*time.Second, func() bool { return started(nodes) && allVote(nodes) })
		cluster := nodes[0].Map().Cluster
		for _, n := range nodes {
			require.NoError(t, n.stopClean())
		}
		var back []*running
		for _, n := range nodes[:2] {
			require.NoError(t, os.RemoveAll(n.cfg.Dir))
			n.cfg.NodeID = ""
			back = append(back, o.start(n.cfg))
		}
		time.Sleep(time.Minute)
		for _, n := range back {
			require.False(t, isClosed(n.entered))
			require.Contains(t, n.Waiting(), "found 2 of the 3 nodes that form the cluster")
		}
		third := o.start(nodes[2].cfg)
		time.Sleep(time.Minute)
		require.Equal(t, cluster, third.id.Cluster)
		for _, n := range back {
			require.False(t, isClosed(n.entered), "no second cluster")
		}
	})
}

// The node that formed the cluster returns with an empty directory and its old command line. It
// never serves, whether the others run or return later.
func TestReplacedDisk(t *testing.T) {
	for _, late := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			o := newObserver(t)
			n1 := o.start(o.config("n1").at("a"))
			o.allServed(5 * time.Second)
			nodes := []*running{n1, o.start(o.config("n2", "a:1").at("b")), o.start(o.config("n3", "a:1").at("c"))}
			o.eventually("all vote", 30*time.Second, func() bool { return started(nodes) && allVote(nodes) })
			n1.kill()
			if late {
				for _, n := range nodes[1:] {
					require.NoError(t, n.stopClean())
				}
			}
			require.NoError(t, os.RemoveAll(n1.cfg.Dir))
			other := newObserver(t)
			other.net = o.net
			again := other.start(n1.cfg)
			if late {
				other.allServed(5 * time.Second)
				for _, n := range nodes[1:] {
					o.start(n.cfg)
				}
				o.allServed(10 * time.Second)
			}
			require.ErrorContains(t, again.ends(), "has its node n1 at this address, with another data directory")
			sum, _ := other.served()
			require.Zero(t, sum)
			// Nor does it serve after a restart.
			again = other.start(n1.cfg)
			require.ErrorContains(t, again.ends(), "run `leasectl forget n1` on another node")
			require.False(t, isClosed(again.started))
		})
	}
}

func started(nodes []*running) bool {
	return !slices.ContainsFunc(nodes, func(n *running) bool { return !isClosed(n.started) })
}

// lookupLate resolves a name to some hosts, and to all of them from a time on.
func lookupLate(from time.Time, hosts []string) func(context.Context, string) ([]string, error) {
	return func(context.Context, string) ([]string, error) {
		if time.Now().Before(from) {
			return hosts[:1], nil
		}
		return hosts, nil
	}
}
