package control

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

func TestWhoGetsTheBackups(t *testing.T) {
	const shards = 1000
	for name, c := range map[string]struct {
		first Candidate // beside an ordinary one
		shard Shard
		share float64
	}{
		"equal":            {Candidate{weight: 1}, Shard{}, 0.5},
		"larger":           {Candidate{weight: 3}, Shard{}, 0.75},
		"in the same zone": {Candidate{weight: 9, SameZone: true}, Shard{}, 0},
		"drained":          {Candidate{weight: 9, drained: true}, Shard{}, 0},
		"silent":           {Candidate{weight: 9, Health: shard.Health{Silent: true}}, Shard{Transfer: Transfer{1, 1}}, 0},
		"crowded":          {Candidate{weight: 9, Health: shard.Health{Crowded: true}}, Shard{}, 0},
		"gets the shard":   {Candidate{weight: 1, SameZone: true}, Shard{Transfer: Transfer{1, 1}}, 1},
	} {
		c.first.Session = 1
		got := 0.0
		for id := range shard.ID(shards) {
			if wantedBackup(id, &c.shard, []Candidate{c.first, {Session: 2, weight: 1, seed: 1 << 32}}) == 1 {
				got++
			}
		}
		require.InDelta(t, c.share, got/shards, 0.05, name)
	}
}

func TestARestartedClusterAwaitsOnlyTheLastCopies(t *testing.T) {
	s := newScript(t)
	a := s.register("A", 1)
	s.assign(0, a)
	var g Grantor
	g.Elected(0, s.st)
	g.Await(NewAbsent(0, s.st))
	expires := func(at time.Duration) bool { return slices.Contains(g.expired(Mono(at), s.st), a) }
	require.True(t, expires(time.Minute), "no key is durable")
	s.must(Declare{1, shard.Prefixes{"cart:"}})
	require.False(t, expires(time.Minute))
	require.True(t, expires(AbsentWait))
	s.register("A", 2)
	require.False(t, expires(time.Minute), "the next process is about to resume")

	step := FillShard{Epoch: s.st.Shards[0].Epoch, To: s.register("B", 1)}
	s.must(Fill{a, []FillShard{step}})
	step.Next = s.st.Index
	s.must(Filled{a, []FillShard{step}})
	g.Applied(Mono(time.Minute), s.st)
	require.True(t, expires(time.Minute), "a running node has the backup")
}

// 1 A has filled B, and its Filled is delayed. 2 It begins to fill C instead. 3 The entry arrives.
func TestSchedule_D3_ALateFilledPromotesNoOtherReplica(t *testing.T) {
	s := newScript(t)
	a := s.register("A", 1)
	s.assign(0, a)
	s.must(Declare{1, shard.Prefixes{"cart:"}})
	toB := FillShard{Epoch: s.st.Shards[0].Epoch, To: s.register("B", 1)}
	s.must(Fill{a, []FillShard{toB}})
	toB.Next = s.st.Index
	toC := toB
	toC.To = s.register("C", 1)
	s.must(Fill{a, []FillShard{toC}})
	s.refused(Stale, Filled{a, []FillShard{toB}})
	require.Zero(t, s.st.Shards[0].Backup)
}
