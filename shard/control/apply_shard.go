package control

import (
	"time"

	"github.com/leasecache/leasecache/shard"
)

// applyNote compares epoch and session when the note takes effect. A note that arrives when
// another node owns the shard is refused, and its intent does not begin.
func (st *State) applyNote(e Note) Result {
	items := make([]Code, len(e.Items))
	for i, n := range e.Items {
		items[i] = st.checkOwner(n.Shard, n.Epoch, e.Session)
		if items[i] != OK {
			continue
		}
		if n.Note.Bounded < 0 || n.Note.Bounded > st.Settings.Intent {
			items[i] = Refused
			continue
		}
		s := &st.Shards[n.Shard]
		s.Notes++
		s.Noted.Fenced = s.Noted.Fenced || n.Note.Fenced
		s.Noted.Bounded = max(s.Noted.Bounded, wholeMillis(n.Note.Bounded))
	}
	return Result{Items: items}
}

func wholeMillis(d time.Duration) time.Duration {
	return (d + time.Millisecond - 1).Truncate(time.Millisecond)
}

// applyFenced clears the doubt of former epochs if the fence covers all of it. A fence in the
// source stays true, so any node may report it at any time.
func (st *State) applyFenced(e Fenced) Result {
	items := make([]Code, len(e.Items))
	for i, f := range e.Items {
		switch {
		case int(f.Shard) >= len(st.Shards):
			items[i] = NotFound
		case f.Token < st.Shards[f.Shard].DoubtBelow:
			items[i] = Stale
		default:
			st.Shards[f.Shard].DoubtBelow = 0
		}
	}
	return Result{Items: items}
}

// applyQuiet clears notes. Only a fence clears the doubt of former epochs.
func (st *State) applyQuiet(e Quiet) Result {
	items := make([]Code, len(e.Items))
	for i, q := range e.Items {
		items[i] = st.checkOwner(q.Shard, q.Epoch, e.Session)
		if items[i] != OK {
			continue
		}
		if st.Shards[q.Shard].Notes != q.Notes {
			items[i] = Stale
			continue
		}
		st.Shards[q.Shard].Noted = shard.Note{}
	}
	return Result{Items: items}
}

func (st *State) applyPlan(index uint64, e Plan) Result {
	items := make([]Code, len(e.Moves))
	var changed []shard.ID
	for i, m := range e.Moves {
		items[i] = st.checkOwner(m.Shard, m.Epoch, e.From)
		switch {
		case items[i] != OK:
		case !st.live(m.To) || st.Shards[m.Shard].Transfer.ID != 0:
			items[i] = Stale
		case m.To == e.From:
			items[i] = Refused
		default:
			st.Shards[m.Shard].Transfer = Transfer{ID: index, To: m.To}
			changed = append(changed, m.Shard)
		}
	}
	return Result{Items: items, Changed: changed}
}

// applyMoved accepts a move only for its transfer, epoch and owner, and only if the receiver's
// session is live.
func (st *State) applyMoved(e Moved) Result {
	code := st.checkOwner(e.Shard, e.Epoch, e.From)
	switch {
	case code != OK:
		return Result{Code: code}
	case e.Transfer == 0 || st.Shards[e.Shard].Transfer != Transfer{ID: e.Transfer, To: e.To} || !st.live(e.To):
		return Result{Code: Stale}
	case st.HasDurable() && st.Shards[e.Shard].Backup.On != e.To && !st.IsOffline(e.Shard):
		return Result{Code: Stale}
	case e.TagFloor > st.Shards[e.Shard].Epoch.Token(shard.MaxSequence) || e.Near < 0 || e.Near > maxSetting:
		return Result{Code: Refused}
	case !st.raiseEpoch(e.Shard, 0):
		return Result{Code: Refused}
	}
	s := &st.Shards[e.Shard]
	if s.Backup.On == e.To {
		s.swapWithBackup()
	}
	s.Session, s.Since, s.Via = e.To, s.Epoch, e.Transfer
	s.TagFloor = max(s.TagFloor, e.TagFloor)
	s.NearWait = e.Near
	return Result{Epoch: s.Epoch, Changed: []shard.ID{e.Shard}}
}

// applyCancel raises the epoch too: the receiver may have the complete handover, and the Moved
// that would make it the owner may still arrive.
func (st *State) applyCancel(e Cancel) Result {
	code := st.checkOwner(e.Shard, e.Epoch, e.From)
	switch {
	case code != OK:
		return Result{Code: code}
	case e.Transfer == 0 || st.Shards[e.Shard].Transfer.ID != e.Transfer:
		return Result{Code: Stale}
	case !st.raiseEpoch(e.Shard, 0):
		return Result{Code: Refused}
	}
	return Result{Epoch: st.Shards[e.Shard].Epoch, Changed: []shard.ID{e.Shard}}
}

func (st *State) applyRaise(e Raise) Result {
	if code := st.checkOwner(e.Shard, e.From, e.Session); code != OK {
		return Result{Code: code}
	}
	if !st.raiseEpoch(e.Shard, e.AtLeast) {
		return Result{Code: Refused}
	}
	return Result{Epoch: st.Shards[e.Shard].Epoch, Changed: []shard.ID{e.Shard}}
}

func (st *State) applyReset(e Reset) Result {
	items := make([]Code, len(e.Items))
	var changed []shard.ID
	for i, r := range e.Items {
		items[i] = st.checkOwner(r.Shard, r.Epoch, e.Session)
		if items[i] != OK {
			continue
		}
		st.changeOwner(r.Shard, e.Session)
		if e.Doubt {
			st.Shards[r.Shard].DoubtBelow = st.Shards[r.Shard].Epoch.Base()
		}
		changed = append(changed, r.Shard)
	}
	return Result{Items: items, Changed: changed}
}
