package control

import "github.com/leasecache/leasecache/shard"

// applyRegister gives a node a new session. It does not end a session that the node already has: its process may be paused and not
// know of this registration.
func (st *State) applyRegister(index uint64, e Register) Result {
	m, ok := st.Members[e.Node]
	switch {
	case !ok:
		return Result{Code: NotFound}
	case m.Birth != e.Birth || m.Removed || e.Count == 0:
		return Result{Code: Refused}
	case m.Life == e.Life && e.Count <= m.Count:
		return Result{Code: Stale} // a copy, or out of order
	case m.Session != 0 && st.Sessions[m.Session].Life == e.Life:
		return Result{Code: Stale} // the process has a session, even if it does not know yet
	}
	id := shard.Session(index)
	st.Sessions[id] = Session{Node: e.Node, Life: e.Life, Count: e.Count, TTL: st.Settings.TTL, Wait: st.Settings.Wait(st.Settings.TTL)}
	m.Session, m.Life, m.Count = id, e.Life, e.Count
	st.Members[e.Node] = m
	st.Version++
	return Result{}
}

func (st *State) applyRenew(e Renew) Result {
	items := make([]Code, len(e.Renewals))
	for i, r := range e.Renewals {
		s, ok := st.Sessions[r.Session]
		switch {
		case !ok || s.Node == "":
			items[i] = NotFound
		case r.Seq <= s.Seq:
			items[i] = Stale // the sequence only grows
		case st.Members[s.Node].Removed, st.Members[s.Node].Session != r.Session:
			items[i] = Refused // it will expire; a newer process of the node has another
		default:
			s.Seq = r.Seq
			st.Sessions[r.Session] = s
		}
	}
	return Result{Items: items}
}

// applyExpire checks the sequence: a renewal that came into the log after the leader's wait
// counts for its holder.
func (st *State) applyExpire(e Expire) Result {
	s, ok := st.Sessions[e.Session]
	switch {
	case !ok:
		return Result{Code: NotFound}
	case s.Seq != e.Seq:
		return Result{Code: Stale}
	}
	return Result{Changed: st.endSession(e.Session, e.Owners)}
}

func (st *State) applyRelease(e Release) Result {
	s, ok := st.Sessions[e.Session]
	switch {
	case !ok:
		return Result{Code: NotFound}
	case s.Node == "" || s.Node != e.Node || e.Near < 0 || e.Near > maxSetting:
		return Result{Code: Refused}
	case e.ByLock && len(st.Members) != 1:
		// One of several nodes may have been started from a copy of another's directory.
		return Result{Code: Refused}
	}
	near := e.Near
	if e.ByLock {
		near = st.Settings.Near
	}
	for _, id := range st.shardsOf(e.Session) {
		st.Shards[id].NearWait = near
	}
	return Result{Changed: st.endSession(e.Session, nil)}
}

// applyDrainSession marks a session that shall own nothing.
func (st *State) applyDrainSession(e DrainSession) Result {
	s, ok := st.Sessions[e.Session]
	if !ok || s.Node == "" {
		return Result{Code: NotFound}
	}
	if !s.Draining {
		s.Draining = true
		st.Sessions[e.Session] = s
		st.Version++
	}
	return Result{}
}

// endSession ends a session and gives its shards to new owners, or to none.
func (st *State) endSession(from shard.Session, owners []Assignment) []shard.ID {
	changed := st.shardsOf(from)
	st.removeSession(from)
	for _, id := range changed {
		st.changeOwner(id, st.newOwner(owners, id))
	}
	return append(changed, st.dropReplicas(from)...)
}

func (st *State) applyAssign(e Assign) Result {
	items := make([]Code, len(e.Owners))
	var changed []shard.ID
	for i, o := range e.Owners {
		switch {
		case int(o.Shard) >= len(st.Shards):
			items[i] = NotFound
		case st.Shards[o.Shard].Session != 0 || st.Shards[o.Shard].Epoch != o.Epoch || !st.live(o.To):
			items[i] = Stale
		default:
			st.changeOwner(o.Shard, o.To)
			changed = append(changed, o.Shard)
		}
	}
	return Result{Items: items, Changed: changed}
}
