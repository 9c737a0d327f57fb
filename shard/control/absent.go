package control

import (
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// After a stop of the whole cluster, the first majority waits for the nodes that may have saved the only copies of durable values:
//
//	1 Five nodes stop in turn, so the last two get all shards, and save them. 2 The first three start, and end those sessions.

// absentNodes has the sessions that a leader has found when the cluster started, with their last renewals.
type absentNodes struct {
	seq   map[shard.Session]uint64
	until Mono
}

// AbsentWait is how long it waits.
const AbsentWait = 5 * time.Minute

// Restarted follows Elected if this node has had no session since a clean stop.
func (g *Grantor) Restarted(now Mono, st *State) {
	g.absent = absentNodes{make(map[shard.Session]uint64), now + Mono(AbsentWait)}
	for id, s := range st.Sessions {
		g.absent.seq[id] = s.Seq
	}
}

func (a *absentNodes) has(st *State, id shard.Session) bool {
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
