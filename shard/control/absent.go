package control

import (
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// A silent session expires only after a longer wait if it may have the last copies of durable values. Its node may be cut off, or
// have saved them:
//
//	1 An owner and its backup are cut off. 2 Their sessions expire, and the shard begins empty. 3 Both return with all values.
//
// The whole session waits, because its node may renew it at any time. After a stop of the whole cluster, the wait is longer still:
//
//	1 Five nodes stop in turn, so the last two get all shards, and save them. 2 The first three start, and end those sessions.

const (
	// SilentWait is how long a running cluster waits for such a session.
	SilentWait = time.Minute
	// AbsentWait is how long a cluster waits after its start.
	AbsentWait = 5 * time.Minute
)

// Absent has the sessions that a node has found at its start, with their last renewals. The zero value has none.
type Absent struct {
	seq   map[shard.Session]uint64
	until Mono
}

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

// has reports whether a session is still awaited, and has had no renewal since the start.
func (a *Absent) has(now Mono, st *State, id shard.Session) bool {
	seq, known := a.seq[id]
	return known && st.Sessions[id].Seq == seq && now < a.until
}

func (g *Grantor) silence(now Mono, id shard.Session) time.Duration {
	return time.Duration(now - g.renewals[id].at)
}

// isMissing reports whether a session may be about to end, so that its copies do not count.
func (g *Grantor) isMissing(now Mono, st *State, id shard.Session) bool {
	return g.absent.has(now, st, id) || g.silence(now, id) > st.Sessions[id].TTL/2
}

// resumeWithin is the number of renewals within which a new process claims its former session, if it has saved values.
const resumeWithin = 5

// mayReturn reports whether a session can still be renewed or claimed. The start or the removal of its node ends that.
func (g *Grantor) mayReturn(st *State, id shard.Session) bool {
	m, isMember := st.Members[st.Sessions[id].Node]
	unclaimed := m.Session != id && st.Sessions[m.Session].Seq > resumeWithin
	return isMember && !m.Removed && !unclaimed
}

// awaits reports whether a session must not expire yet.
func (g *Grantor) awaits(now Mono, st *State, id shard.Session) bool {
	if !st.HasDurable() || !g.mayReturn(st, id) {
		return false
	}
	withinWait := g.absent.has(now, st, id) || g.silence(now, id) < SilentWait
	return slices.ContainsFunc(st.Partners(id), func(partner shard.Session) bool {
		if partner == 0 || g.isMissing(now, st, partner) {
			return withinWait
		}
		return st.stopTogether(id, partner)
	})
}

// stopTogether reports whether the nodes of both sessions are in a clean stop. The first to end is awaited for as long as the other
// one needs, because that one takes no shards any more:
//
//	1 A, B and C stop, and save their values. 2 A ends first, and B and C end its session, which voids its file. 3 C does not return.
func (st *State) stopTogether(a, b shard.Session) bool {
	return st.Sessions[a].Draining && st.Sessions[b].Draining
}

// Partners returns the sessions that have the other copy of some durable values of a session. It has 0 if a shard has no backup.
func (st *State) Partners(of shard.Session) (partners []shard.Session) {
	for i := range st.Shards {
		s := &st.Shards[i]
		partner := s.Backup.On
		if s.Backup.On == of {
			partner = s.Session
		} else if s.Session != of {
			continue
		}
		if !slices.Contains(partners, partner) {
			partners = append(partners, partner)
		}
	}
	return partners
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
