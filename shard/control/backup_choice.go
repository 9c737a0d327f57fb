package control

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/leasecache/leasecache/shard"
)

// Candidate is a session that could have backups of another session's shards.
type Candidate struct {
	Session shard.Session
	Node    string

	// The owner fills these in.
	shard.Health
	SameZone bool

	drained bool
	weight  float64
	seed    uint64
}

// Candidates returns the nodes that could keep a backup for an owner. It leaves out a node that stops, is removed or withholds its
// journal, and one whose former session has not ended yet.
func (st *State) Candidates(owner shard.Session) (all []Candidate) {
	sessions := make(map[string]int)
	for _, s := range st.Sessions {
		sessions[s.Node]++
	}
	for _, node := range slices.Sorted(maps.Keys(st.Members)) {
		m := st.Members[node]
		s := st.Sessions[m.Session]
		if sessions[node] == 1 && m.Session != owner && !m.Removed && !s.Draining && !s.withholdsJournal() {
			all = append(all, Candidate{
				Session: m.Session, Node: node, drained: m.Draining, weight: float64(max(m.Weight, 1)), seed: shard.Hash([]byte(node)),
			})
		}
	}
	return all
}

// penalty orders the reasons against a candidate.
func (c *Candidate) penalty() (sum int) {
	for _, applies := range []bool{c.Shaky, c.drained, c.SameZone} {
		sum *= 2
		if applies {
			sum++
		}
	}
	return sum
}

// score returns the candidate's score for a shard in weighted rendezvous hashing, by which a node that comes or goes changes few
// backups.
func (c *Candidate) score(id shard.ID) float64 {
	var key [8]byte
	binary.BigEndian.PutUint64(key[:], c.seed+uint64(id))
	uniform := (float64(shard.Hash(key[:])>>12) + 0.5) / (1 << 52)
	return -c.weight / math.Log(uniform)
}

// wantedBackup returns the receiver of a planned move, or else the best candidate; 0 if none is fit.
func wantedBackup(id shard.ID, s *Shard, candidates []Candidate) (best shard.Session) {
	leastPenalty, bestScore := math.MaxInt, 0.0
	for i := range candidates {
		c := &candidates[i]
		if c.Silent || c.Crowded && c.Session != s.Backup.On {
			continue
		}
		if c.Session == s.Transfer.To {
			return c.Session
		}
		if penalty, score := c.penalty(), c.score(id); penalty < leastPenalty || penalty == leastPenalty && score > bestScore {
			best, leastPenalty, bestScore = c.Session, penalty, score
		}
	}
	return best
}

// BackupSteps returns the steps that lead to the wanted backups of a session's shards: items for a Fill, and those for a
// Filled, which the owner may propose as soon as Next is complete.
func (st *State) BackupSteps(owner shard.Session, candidates []Candidate) (begin, finish []FillShard) {
	for _, id := range st.shardsOf(owner) {
		if st.IsOffline(id) {
			continue
		}
		s := &st.Shards[id]
		step := FillShard{Shard: id, Epoch: s.Epoch, Backup: s.Backup.ID, Next: s.Next.ID}
		if wanted := wantedBackup(id, s, candidates); wanted != s.Backup.On {
			step.To = wanted
		}
		switch {
		case step.To != s.Next.On:
			begin = append(begin, step)
		case step.To != 0:
			finish = append(finish, step)
		}
	}
	return begin, finish
}

// BackupsDue counts the shards that have no backup, or have it on a node that leaves, although a node that stays could have it.
func (st *State) BackupsDue() (due int) {
	if !st.HasDurable() {
		return 0
	}
	staying := make(map[shard.Session]bool)
	for _, c := range st.Candidates(0) {
		if !c.drained {
			staying[c.Session] = true
		}
	}
	for i := range st.Shards {
		s := &st.Shards[i]
		possible := len(staying) > 1 || len(staying) == 1 && !staying[s.Session]
		if possible && !staying[s.Backup.On] && !st.IsOffline(shard.ID(i)) {
			due++
		}
	}
	return due
}
