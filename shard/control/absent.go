package control

import (
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// After a stop of the whole cluster, the first majority waits for the nodes that may have saved the only copies of durable values:
//
//	1 Five nodes stop in turn, so the last two get all shards, and save them. 2 The first three start, and end those sessions.

// Absent has the sessions that a node has found at its start, with their last renewals. The zero value has none.
type Absent struct {
	seq   map[shard.Session]uint64
	until Mono
}

// AbsentWait is how long it waits.
const AbsentWait = 5 * time.Minute

// NewAbsent is for the first current State after a clean stop. Each node keeps its own, because the leader may change during the wait.
func NewAbsent(now Mono, st *State) Absent {
	a := Absent{make(map[shard.Session]uint64), now + Mono(AbsentWait)}
	for id, s := range st.Sessions {
		a.seq[id] = s.Seq
	}
	return a
}

// Await follows Elected.
func (g *Grantor) Await(a Absent) { g.absent = a }

func (a *Absent) has(st *State, id shard.Session) bool {
	seq, known := a.seq[id]
	return known && st.Sessions[id].Seq == seq
}

// resumeWithin is the number of renewals within which a new process claims its former session, if it has saved values.
const resumeWithin = 5

// awaits reports whether a session must not expire yet. The start or the removal of its node ends that.
func (g *Grantor) awaits(now Mono, st *State, id shard.Session) bool {
	m, isMember := st.Members[st.Sessions[id].Node]
	unclaimed := m.Session != id && st.Sessions[m.Session].Seq > resumeWithin
	if !st.HasDurable() || now >= g.absent.until || !g.absent.has(st, id) || unclaimed || !isMember || m.Removed {
		return false
	}
	return slices.ContainsFunc(st.Shards, func(s Shard) bool {
		return s.Session == id && (s.Backup.ID == 0 || g.absent.has(st, s.Backup.On))
	})
}

// Awaited returns the nodes whose sessions would have expired without that wait.
func (g *Grantor) Awaited(now Mono, st *State) (nodes []string) {
	for id, seen := range g.renewals {
		if SurelyExpired(seen.at, st.Sessions[id].Wait, now) && g.awaits(now, st, id) {
			nodes = append(nodes, st.Sessions[id].Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}
