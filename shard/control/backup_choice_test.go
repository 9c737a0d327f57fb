package control

import (
	"testing"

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
