package control

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leasecache/leasecache/shard"
)

// A shard is offline while its durable values are only on the disks of nodes without a session. It has an owner, which serves
// its other keys. A node that returns with such a copy becomes the shard's backup, and a planned move then makes it the owner.

// JournalID names the journal of a node, which has all that the sessions with this id have confirmed. A process puts it above
// the count of its registrations. The id 0 names no journal: the process withholds a damaged one, or, in stored data, is of
// 0.15.0 or earlier.
type JournalID uint32

const (
	journalShift = 32
	// withheldCount is where a process that withholds its journal begins to count, so that it differs from one of 0.15.0.
	withheldCount = 1 << (journalShift - 1)
)

// Journal returns the id with which the session was registered.
func (s Session) Journal() JournalID { return JournalID(s.Count >> journalShift) }

// withholdsJournal reports whether the process of the session has a damaged journal, and so takes no durable values.
func (s Session) withholdsJournal() bool { return s.Journal() == 0 && s.Count >= withheldCount }

// Journal returns the id of the member's newest registration.
func (m Member) Journal() JournalID { return JournalID(m.Count >> journalShift) }

// Copy is a set of durable values in the journal of a node.
type Copy struct {
	Values  uint64 // their id
	Node    string
	Journal JournalID
}

func (c Copy) belongsTo(s Session) bool { return s.Node == c.Node && s.Journal() == c.Journal }

// TakeOffline ends sessions as Expire does, but takes those shards offline whose values no other session has. It ends
// them in one step, which prevents this:
//
//	1 The owner's session ends, so its silent backup has the only copy.
//	2 That session ends, and the shard goes offline.
//	3 Only the owner returns.
type TakeOffline struct{ Sessions []Expire }

// IsOffline reports whether the durable keys of a shard wait for a node.
func (st *State) IsOffline(id shard.ID) bool { return len(st.Offline[id]) > 0 }

// WaitsFor reports whether an offline shard has a copy in this journal of a node.
func (st *State) WaitsFor(node string, journal JournalID) bool {
	for _, copies := range st.Offline {
		if slices.ContainsFunc(copies, func(c Copy) bool { return c.Node == node && c.Journal == journal }) {
			return true
		}
	}
	return false
}

// canTakeOffline reports whether shards may go offline. They may not while the stored state has a session of 0.15.0 or
// earlier, whose values are in no journal.
func (st *State) canTakeOffline() bool {
	for _, s := range st.Sessions {
		if s.Node != "" && s.Count < withheldCount {
			return false
		}
	}
	return true
}

func (st *State) applyTakeOffline(e TakeOffline) (r Result) {
	ends := make(map[shard.Session]bool)
	for _, x := range e.Sessions {
		if s, ok := st.Sessions[x.Session]; !ok || s.Seq != x.Seq || ends[x.Session] {
			return Result{Code: Stale}
		}
		ends[x.Session] = true
	}
	for id := range shard.ID(len(st.Shards)) {
		s := &st.Shards[id]
		if st.HasDurable() && !st.IsOffline(id) && ends[s.Session] && (s.Backup.ID == 0 || ends[s.Backup.On]) {
			st.addOfflineCopy(id, Replica{s.Values, s.Session})
			st.addOfflineCopy(id, s.Backup)
		}
	}
	for _, x := range e.Sessions {
		r.Changed = append(r.Changed, st.dropReplicas(x.Session)...)
	}
	for _, x := range e.Sessions {
		r.Changed = append(r.Changed, st.endSession(x.Session, x.Owners)...)
	}
	return r
}

func (st *State) addOfflineCopy(id shard.ID, r Replica) {
	on := st.Sessions[r.On]
	if on.Journal() == 0 {
		return
	}
	if st.Offline == nil {
		st.Offline = make(map[shard.ID][]Copy)
	}
	st.Offline[id] = append(st.Offline[id], Copy{r.ID, on.Node, on.Journal()})
}

// settleOffline brings those offline shards back whose copies have returned or are lost, and returns the shards that it
// has changed. It runs after each entry.
func (st *State) settleOffline() (changed []shard.ID) {
	for id := range st.Offline {
		if st.settle(id) {
			changed = append(changed, id)
		}
	}
	if len(st.Offline) == 0 {
		st.Offline = nil
	}
	slices.Sort(changed)
	return changed
}

func (st *State) settle(id shard.ID) (changed bool) {
	s, before := &st.Shards[id], len(st.Offline[id])
	copies := slices.DeleteFunc(st.Offline[id], st.isGone)
	st.Offline[id] = copies
	own := slices.IndexFunc(copies, func(c Copy) bool { return c.belongsTo(st.Sessions[s.Session]) })
	switch {
	case own >= 0:
		s.Values = copies[own].Values
		s.dropBackups() // as in Resume; after a move, the former owner has nothing
	case len(copies) == 0 || !st.HasDurable():
		st.dropValues(s)
	default:
		return st.bindCopy(s, copies) || len(copies) < before
	}
	delete(st.Offline, id)
	if s.Transfer.ID != 0 { // its owner has not waited for a backup
		st.raiseEpoch(id, 0)
	}
	return true
}

// isGone reports whether the node of a copy was forgotten, or has returned without its journal.
func (st *State) isGone(c Copy) bool {
	m, isMember := st.Members[c.Node]
	return !isMember || m.Removed || m.Journal() != 0 && m.Journal() != c.Journal
}

// bindCopy lets the first copy whose node has a session be the backup, and reports whether that is a change.
func (st *State) bindCopy(s *Shard, copies []Copy) bool {
	before := s.Backup
	if slices.ContainsFunc(copies, func(c Copy) bool { return c.Values == before.ID }) {
		return false
	}
	s.Backup = Replica{}
	for _, c := range copies {
		on := st.Members[c.Node].Session
		if c.belongsTo(st.Sessions[on]) && c.Node != st.Sessions[s.Session].Node {
			s.Backup = Replica{c.Values, on}
			break
		}
	}
	return s.Backup != before
}

// offlineRole lets each node keep its copy until one is used.
func (st *State) offlineRole(id shard.ID, of shard.Session) (values uint64) {
	for _, c := range st.Offline[id] {
		if c.belongsTo(st.Sessions[of]) {
			return c.Values
		}
	}
	return 0
}

// returns lists the moves of the offline shards to the nodes that are back.
func (st *State) returns() (moves []Assignment) {
	for _, id := range slices.Sorted(maps.Keys(st.Offline)) {
		if s := &st.Shards[id]; s.Backup.On != 0 && !st.Sessions[s.Backup.On].Draining {
			moves = append(moves, Assignment{id, s.Epoch, s.Backup.On})
		}
	}
	return moves
}

func (st *State) checkOffline() error {
	for id, copies := range st.Offline {
		if int(id) >= len(st.Shards) || !st.HasDurable() || len(copies) == 0 || slices.ContainsFunc(copies, st.isGone) {
			return fmt.Errorf("shard %d is offline with the copies %v", id, copies)
		}
	}
	return nil
}

func (m TakeOffline) encode(e *encoder) {
	e.number(kindTakeOffline)
	writeList(e, m.Sessions, e.expire)
}

// offline writes the last part of a snapshot.
func (e *encoder) offline(st *State) {
	writeList(e, slices.Sorted(maps.Keys(st.Offline)), func(id shard.ID) {
		e.number(uint64(id))
		writeList(e, st.Offline[id], func(c Copy) {
			e.number(c.Values)
			e.text(c.Node)
			e.number(uint64(c.Journal))
		})
	})
}

func (d *decoder) offline() map[shard.ID][]Copy {
	offline := make(map[shard.ID][]Copy)
	readCopy := func() Copy { return Copy{d.number(), d.text(), JournalID(d.atMost(1<<journalShift - 1))} }
	for range d.count(5) {
		id := d.id()
		offline[id] = readList(d, 3, readCopy)
	}
	if len(offline) == 0 {
		return nil
	}
	return offline
}
