package control

import (
	"fmt"

	"github.com/leasecache/leasecache/shard"
)

// The backups of shards; server/durable/DESIGN.md has the whole design. No entry lets an owner give up its backup:
//
//	1 A can send, but not receive. 2 It drops its healthy backup. 3 Its session ends, and one fault has lost all values.

// Replica is a copy of a shard's durable values. ID is the index of the entry that began it. It names a session, and no node,
// because the next process may lack its journal. The zero Replica is none.
type Replica struct {
	ID uint64
	On shard.Session
}

// Fill names the sessions that are to become the backups of an owner's shards. To is 0 to end such an attempt.
type Fill struct {
	Session shard.Session
	Items   []FillShard
}

// Filled makes Next the backup: it has all that the owner has acknowledged, and gets each further change first.
type Filled Fill

// FillShard counts only while the shard has this epoch, and replicas with these ids.
type FillShard struct {
	Shard        shard.ID
	Epoch        shard.Epoch
	Backup, Next uint64
	To           shard.Session
}

// Resume ends a session whose process has ended, and gives its roles to the next process of its node. That has loaded the
// durable values of the shards below Loaded.
type Resume struct {
	From, To shard.Session
	Loaded   uint64
}

// applyFills calls change for each item that is up to date.
func (st *State) applyFills(e Fill, change func(s *Shard, to shard.Session) Code) Result {
	r := Result{Items: make([]Code, len(e.Items))}
	for i, f := range e.Items {
		r.Items[i] = st.checkOwner(f.Shard, f.Epoch, e.Session)
		if r.Items[i] != OK {
			continue
		}
		s := &st.Shards[f.Shard]
		if s.Backup.ID != f.Backup || s.Next.ID != f.Next || !st.HasDurable() || st.IsOffline(f.Shard) {
			r.Items[i] = Stale
			continue
		}
		r.Items[i] = change(s, f.To)
		if r.Items[i] == OK {
			r.Changed = append(r.Changed, f.Shard)
		}
	}
	return r
}

// setNext refuses a second role for a node, which has only one set of values for each shard.
func (st *State) setNext(s *Shard, to shard.Session) Code {
	switch node := st.Sessions[to].Node; {
	case to == 0:
		s.Next = Replica{}
	case node == "":
		return Stale
	case node == st.Sessions[s.Session].Node, node == st.Sessions[s.Backup.On].Node:
		return Refused
	default:
		s.Next = Replica{st.Index, to}
	}
	return OK
}

func promoteNext(s *Shard, _ shard.Session) Code {
	if s.Next.ID == 0 {
		return Refused
	}
	s.Backup, s.Next = s.Next, Replica{}
	return OK
}

func (s *Shard) dropBackups() { s.Backup, s.Next = Replica{}, Replica{} }

// dropValues lets a shard begin without durable values: no node has any under the new id.
func (st *State) dropValues(s *Shard) {
	s.Values = 0
	s.dropBackups()
	if st.HasDurable() {
		s.Values = st.Index
	}
}

// Emptied counts the shards that have lost their durable values by the last entry, whose result is r.
func (st *State) Emptied(r Result) int {
	if len(r.Items) > 0 { // such an entry ends no session. An Assign would count the shards without an owner again
		return 0
	}
	emptied := make(map[shard.ID]bool)
	for _, id := range r.Changed {
		if st.Shards[id].Values == st.Index && !st.IsOffline(id) {
			emptied[id] = true
		}
	}
	return len(emptied)
}

// inherit returns the next owner of a shard that has lost its owner: its backup, or else the assigned session.
func (st *State) inherit(s *Shard, assigned shard.Session) shard.Session {
	backup := s.Backup
	st.dropValues(s)
	if backup.ID == 0 {
		return assigned
	}
	s.Values = backup.ID
	return backup.On
}

// swapWithBackup is a part of a planned move. Both nodes have the same values then.
func (s *Shard) swapWithBackup() {
	former := Replica{s.Values, s.Session}
	s.Values = s.Backup.ID
	s.Backup, s.Next = former, Replica{}
}

// dropReplicas removes the replicas of a session that has ended, and returns their shards.
func (st *State) dropReplicas(ended shard.Session) (changed []shard.ID) {
	for id := range shard.ID(len(st.Shards)) {
		for _, r := range []*Replica{&st.Shards[id].Backup, &st.Shards[id].Next} {
			if r.On == ended {
				*r = Replica{}
				changed = append(changed, id)
			}
		}
	}
	return changed
}

// applyResume drops the backups of the session's own shards:
//
//	1 A stores k, and stops before B has it. 2 Its next process shows k, and dies. 3 B shows the value from before.
func (st *State) applyResume(e Resume) (r Result) {
	if !st.live(e.From) || e.From >= e.To || st.Sessions[e.From].Node != st.Sessions[e.To].Node {
		return Result{Code: Stale}
	}
	for id := range shard.ID(len(st.Shards)) {
		s, loaded := &st.Shards[id], uint64(id) < e.Loaded
		switch {
		case s.Session == e.From && loaded:
			s.Session = e.To
			s.dropBackups()
			st.changeOwner(id, e.To)
		case s.Session == e.From:
			st.changeOwner(id, e.To)
		case s.Backup.On == e.From && loaded:
			s.Backup.On = e.To
		}
		r.Changed = append(r.Changed, id)
	}
	st.endSession(e.From, nil)
	return r
}

// Role returns the role of a session for a shard.
func (st *State) Role(id shard.ID, of shard.Session) shard.Role {
	s, role := &st.Shards[id], shard.Role{Shard: id, Index: st.Index}
	switch {
	case of == 0, !st.HasDurable():
	case st.IsOffline(id):
		role.Values, role.Offline = st.offlineRole(id, of), true
	case of == s.Session:
		role.Values = s.Values
		role.Owns, role.Epoch = true, s.Epoch
		role.Backup, role.Next = st.receiverOf(s.Backup), st.receiverOf(s.Next)
	case of == s.Backup.On:
		role.Values = s.Backup.ID
	case of == s.Next.On:
		role.Values = s.Next.ID
	}
	return role
}

func (st *State) receiverOf(r Replica) shard.Receiver {
	return shard.Receiver{ID: r.ID, Session: r.On, Node: st.Sessions[r.On].Node}
}

func (st *State) checkReplicas(s *Shard) error {
	if (s.Values != 0) != st.HasDurable() || s.Values > st.Index {
		return fmt.Errorf("durable values with the id %d", s.Values)
	}
	for _, r := range []Replica{s.Backup, s.Next} {
		if r != (Replica{}) && (r.ID == 0 || r.ID > st.Index || !st.live(r.On) || r.On == s.Session) {
			return fmt.Errorf("replica %d on session %d", r.ID, r.On)
		}
	}
	return nil
}

func (m Fill) encode(e *encoder)   { e.fill(kindFill, m) }
func (m Filled) encode(e *encoder) { e.fill(kindFilled, Fill(m)) }

func (e *encoder) fill(kind uint64, m Fill) {
	e.number(kind)
	e.session(m.Session)
	writeList(e, m.Items, func(f FillShard) {
		e.shardEpoch(f.Shard, f.Epoch)
		e.number(f.Backup)
		e.number(f.Next)
		e.session(f.To)
	})
}

func (d *decoder) fill() Fill {
	item := func() FillShard { return FillShard{d.id(), d.epoch(), d.number(), d.number(), d.session()} }
	return Fill{d.session(), readList(d, 5, item)}
}

func (m Resume) encode(e *encoder) {
	e.number(kindResume)
	e.session(m.From)
	e.session(m.To)
	e.number(m.Loaded)
}
