package control

import (
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/shard"
)

// Execute decodes an entry and applies it. After an error nothing was changed, and the node
// must stop: this program does not know what the entry does, but other nodes may.
func (st *State) Execute(index uint64, data []byte) (Result, error) {
	e, err := Decode(data)
	if err != nil {
		return Result{}, fmt.Errorf("entry %d: %w", index, err)
	}
	return st.Apply(index, e), nil
}

// Apply applies an entry. index is its place in the log, higher than all before; an entry at or
// below the State's index was applied already.
func (st *State) Apply(index uint64, e Entry) Result {
	if index <= st.Index {
		return Result{Code: Stale}
	}
	st.Index = index
	if first, ok := e.(Init); ok {
		return st.applyInit(first)
	}
	if st.Cluster == "" {
		return Result{Code: Refused}
	}
	var r Result
	switch e := e.(type) {
	case Term:
		r = st.applyTerm(e)
	case PutMember:
		r = st.applyPutMember(e)
	case Drain:
		r = st.applyDrain(e)
	case RemoveMember:
		r = st.applyRemoveMember(e)
	case Set:
		r = st.applySet(e)
	case Followed:
		r = st.applyFollowed(e)
	case Declare:
		r = st.applyDeclare(e)
	case Narrow:
		r = st.applyNarrow(e)
	case Fill:
		r = st.applyFills(e, st.setNext)
	case Filled:
		r = st.applyFills(Fill(e), promoteNext)
	case Resume:
		r = st.applyResume(e)
	case Users:
		r = st.applyUsers(e)
	case Register:
		r = st.applyRegister(index, e)
	case Renew:
		r = st.applyRenew(e)
	case Expire:
		r = st.applyExpire(e)
	case TakeOffline:
		r = st.applyTakeOffline(e)
	case Release:
		r = st.applyRelease(e)
	case DrainSession:
		r = st.applyDrainSession(e)
	case Assign:
		r = st.applyAssign(e)
	case Note:
		r = st.applyNote(e)
	case Fenced:
		r = st.applyFenced(e)
	case Quiet:
		r = st.applyQuiet(e)
	case Plan:
		r = st.applyPlan(index, e)
	case Moved:
		r = st.applyMoved(e)
	case Cancel:
		r = st.applyCancel(e)
	case Raise:
		r = st.applyRaise(e)
	case Reset:
		r = st.applyReset(e)
	default:
		panic(fmt.Sprintf("control: no rule for %T", e)) // Decode knows a kind that Apply does not
	}
	r.Changed = append(r.Changed, st.settleOffline()...)
	if len(r.Changed) > 0 {
		st.Version++
	}
	return r
}

func (st *State) applyInit(e Init) Result {
	if st.Cluster != "" {
		return Result{Code: Stale}
	}
	if shard.CheckName(e.Cluster) != nil || e.Version > maxVersion || e.Settings.Check() != nil || len(e.Shards) < 1 || len(e.Shards) > shard.MaxCount {
		return Result{Code: Refused}
	}
	shards := make([]Shard, len(e.Shards))
	for i, f := range e.Shards {
		if f.Epoch < 1 || f.Epoch >= shard.MaxEpoch || f.DoubtBelow > f.Epoch.Base() || f.Noted.Bounded < 0 || f.Noted.Bounded > MaxIntent {
			return Result{Code: Refused}
		}
		shards[i] = Shard{Epoch: f.Epoch, Since: f.Epoch, DoubtBelow: f.DoubtBelow, Noted: f.Noted}
	}
	st.Cluster, st.Incarnation, st.Settings, st.Shards = e.Cluster, e.Incarnation, e.Settings, shards
	st.Members, st.Sessions = make(map[string]Member), make(map[shard.Session]Session)
	st.Version = e.Version + 1
	return Result{}
}

// maxVersion limits the version of a former map, so that newer ones are possible.
const maxVersion = 1 << 62

func (st *State) applyTerm(e Term) Result {
	if e.Term <= st.Term {
		return Result{Code: Stale}
	}
	st.Term, st.Leader = e.Term, e.Node
	return Result{}
}

// applyPutMember refuses a directory that was wiped under the old name, because others still
// count on what the old one promised, such as its votes.
func (st *State) applyPutMember(e PutMember) Result {
	m, ok := st.Members[e.Node]
	switch {
	case shard.CheckName(e.Node) != nil || shard.CheckName(e.Birth) != nil || e.Weight > maxWeight,
		max(len(e.Peer), len(e.Client), len(e.Admin)) > maxAddress:
		return Result{Code: Refused}
	case ok && (m.Birth != e.Birth || m.Removed), st.WasRemoved(e.Node, e.Birth):
		return Result{Code: Refused}
	}
	m.Birth, m.Peer, m.Client, m.Admin, m.Weight = e.Birth, e.Peer, e.Client, e.Admin, e.Weight
	st.Members[e.Node] = m
	st.Version++
	return Result{}
}

const (
	maxWeight  = 1 << 48 // the sum of all weights does not overflow
	maxAddress = 1024
)

func (st *State) applyDrain(e Drain) Result {
	m, ok := st.Members[e.Node]
	if !ok {
		return Result{Code: NotFound}
	}
	m.Draining = e.On
	st.Members[e.Node] = m
	st.Version++
	return Result{}
}

func (st *State) applyRemoveMember(e RemoveMember) Result {
	m, ok := st.Members[e.Node]
	if !ok {
		return Result{Code: NotFound}
	}
	m.Removed = true
	st.addRemoved(RemovedNode{e.Node, m.Birth})
	if m.Session == 0 {
		delete(st.Members, e.Node)
		st.Version++
	} else {
		st.Members[e.Node] = m
	}
	return Result{}
}

func (st *State) applySet(e Set) Result {
	if e.Settings.Changes != st.Settings.Changes+1 {
		return Result{Code: Stale}
	}
	if e.Settings.Check() != nil {
		return Result{Code: Refused}
	}
	st.Settings = e.Settings
	st.Version++
	return Result{}
}

// checkOwner reports whether a shard exists, belongs to the session and is at the epoch.
func (st *State) checkOwner(id shard.ID, e shard.Epoch, s shard.Session) Code {
	switch {
	case int(id) >= len(st.Shards):
		return NotFound
	case s == 0 || st.Shards[id].Session != s || st.Shards[id].Epoch != e:
		return Stale
	}
	return OK
}

// shardsOf returns the shards of a session, ascending.
func (st *State) shardsOf(s shard.Session) []shard.ID {
	var ids []shard.ID
	for i := range st.Shards {
		if st.Shards[i].Session == s {
			ids = append(ids, shard.ID(i))
		}
	}
	return ids
}

// newOwner returns the session that an entry assigns to a shard, if the shard is at the named
// epoch and the session is live.
func (st *State) newOwner(owners []Assignment, id shard.ID) shard.Session {
	i, ok := slices.BinarySearchFunc(owners, id, func(o Assignment, id shard.ID) int { return int(o.Shard) - int(id) })
	if !ok || owners[i].Epoch != st.Shards[id].Epoch || !st.live(owners[i].To) {
		return 0
	}
	return owners[i].To
}
