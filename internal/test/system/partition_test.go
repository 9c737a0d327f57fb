//go:build !race

// The measured times are promised without the race detector.

package system

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
)

// TestPartition cuts connections between the nodes of a cluster. Clients reach all nodes at all
// times, and some use only the partitioned one.
//
// Each time:
//
//   - other nodes serve the shards of the partitioned node again, within the bound;
//   - the partitioned node serves none of its shards after its session expired by its own
//     clocks, and no shard after another node did; it replies unavailable instead;
//   - after the partition heals it owns its part of the shards again;
//   - and clients never get a hit that is older than allowed.
func TestPartition(t *testing.T) {
	process.NeedsQuiet(t)
	process.NeedsCluster(t)
	t.Parallel()
	cut := func(lab *netlab.Lab) func(me, other int) { return lab.Cut }
	cutIncoming := func(lab *netlab.Lab) func(me, other int) { return func(me, other int) { lab.Cut(other, me) } }
	both := func(lab *netlab.Lab) func(me, other int) { return lab.CutBoth }
	t.Run("an owner", func(t *testing.T) {
		t.Parallel()
		lab := netlab.New(t, 3)
		s := newScenario(t, inLab(lab)...)
		owner := func() int { return s.others(s.Leader())[0] }
		s.step("R5 both ways", func(t *testing.T) { s.partition(t, lab, owner(), ownerLost, both(lab)) })
		s.step("R5 outgoing", func(t *testing.T) { s.partition(t, lab, owner(), ownerLost, cut(lab)) })
		// The leader receives its renewals until the node itself finds that its session expired.
		s.step("R5 incoming", func(t *testing.T) { s.partition(t, lab, owner(), sessionTTL+ownerLost, cutIncoming(lab)) })
		s.step("from the leader alone", func(t *testing.T) { s.partitionFromLeader(t, lab) })
	})
	t.Run("the leader", func(t *testing.T) {
		t.Parallel()
		lab := netlab.New(t, 3)
		s := newScenario(t, inLab(lab)...)
		s.step("H9 both ways", func(t *testing.T) { s.partition(t, lab, s.Leader(), leaderLost, both(lab)) })
		s.step("H9 outgoing", func(t *testing.T) { s.partition(t, lab, s.Leader(), leaderLost, cut(lab)) })
		s.step("H9 incoming", func(t *testing.T) { s.partition(t, lab, s.Leader(), leaderLost, cutIncoming(lab)) })
	})
	t.Run("at random", func(t *testing.T) {
		t.Parallel()
		lab := netlab.New(t, 3)
		newScenario(t, inLab(lab)...).randomFaults(t, lab)
	})
}

// inLab returns the options of three nodes in the lab's network.
func inLab(lab *netlab.Lab) (nodes []process.Options) {
	for i := range 3 {
		nodes = append(nodes, process.Options{
			Flags: faultFlags("--insecure", "--listen", lab.Addr(i)+":11211", "--admin", lab.Addr(i)+":11212", "--cluster", lab.Addr(i)+":11213"),
			Under: lab.Under(i),
		})
	}
	return nodes
}

// partition cuts a node off from each of the others, checks who served its shards, and heals the network.
func (s *scenario) partition(t *testing.T, lab *netlab.Lab, victim int, limit time.Duration, cut func(me, other int)) {
	defer lab.Heal()
	s.checkPartition(t, s.watchPartition(t, victim, cut), limit)
	s.heal(t, lab, victim)
}

// partitionFromLeader is partition for an owner that still reaches the third node. It starts again after an
// election: an owner that reaches the new leader may renew its session, and forward to the next owners.
func (s *scenario) partitionFromLeader(t *testing.T, lab *netlab.Lab) {
	defer lab.Heal()
	for range 10 {
		s.resetStep()
		victim := s.others(s.Leader())[0]
		p := s.watchPartition(t, victim, func(me, other int) {
			if other == s.Leader() {
				lab.CutBoth(me, other)
			}
		})
		undisturbed := s.newestTerm() == s.term
		if undisturbed {
			s.checkPartition(t, p, ownerLost)
		}
		s.heal(t, lab, victim)
		if undisturbed {
			return
		}
	}
	t.Fatal("there was an election during each partition")
}

// watchedPartition has the replies for the shards of a partitioned node: its own, and those of another node.
type watchedPartition struct {
	shards      []int
	here, there *shardWatch
	took        time.Duration // until the other node had replied for all shards
}

// watchPartition calls cut for each other node, and again after an election. It returns when other nodes serve the
// victim's shards and its session is over.
func (s *scenario) watchPartition(t *testing.T, victim int, cut func(me, other int)) watchedPartition {
	shards, others := s.owns(t, victim), s.others(victim)
	cutOff := func() {
		for _, other := range others {
			cut(victim, other)
		}
	}
	term := s.newestTerm()
	cutOff()
	by := others[len(others)-1] // always partitioned from the victim
	there, here := watchShards(s.Listen(by), shards, faultShards), watchShards(s.Listen(victim), shards, faultShards)
	took := there.awaitAll(t, shards, patience, func() {
		if newest := s.newestTerm(); newest > term {
			term = newest
			cutOff()
		}
	})
	time.Sleep(time.Until(there.begun.Add(sessionTTL + 500*time.Millisecond)))
	there.end()
	here.end()
	return watchedPartition{shards, here, there, took}
}

func (s *scenario) checkPartition(t *testing.T, p watchedPartition, limit time.Duration) {
	s.inTime(t, "its shards were served again after", p.took, limit)
	ended := time.Duration(0)
	for _, id := range p.shards {
		last, ok := p.here.last[id]
		require.True(t, ok, "the partitioned node never served shard %d", id)
		ended = max(ended, last.sent.Sub(p.here.begun))
		require.False(t, last.sent.After(p.there.first[id].received), "two nodes served shard %d", id)
		require.Contains(t, p.here.errors[id], "SERVER_ERROR unavailable: ", "the partitioned node, of shard %d", id)
	}
	t.Logf("the partitioned node served its shards for %v; its slowest error took %v, the others' %v",
		ended.Round(time.Millisecond), p.here.slowest.Round(time.Millisecond), p.there.slowest.Round(time.Millisecond))
	require.LessOrEqual(t, ended, sessionTTL, "it served without a session")
}

// heal ends a partition, and waits until the victim owns its part of the shards again.
func (s *scenario) heal(t *testing.T, lab *netlab.Lab, victim int) {
	lab.Heal()
	begun := time.Now()
	back := watchShards(s.Listen(victim), all(faultShards), faultShards)
	healed := back.awaitAll(t, all(faultShards), patience)
	back.end()
	s.AwaitEven()
	t.Logf("healed: it replied for all shards after %v, and owned its part after %v", healed.Round(time.Millisecond), time.Since(begun).Round(time.Millisecond))
}
