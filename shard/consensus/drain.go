package consensus

import (
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard/control"
)

// The agent's part of a clean stop.

// finishDrain reports that the drain is complete and, if the node shall stop, stops serving.
func (a *agent) finishDrain() {
	a.drained.Do(func() {
		lastCopies := a.hasLastCopies()
		a.n.lastCopies.Store(lastCopies)
		if a.suspended || !a.othersTakeShards() || lastCopies || a.n.IsResuming() || a.endsMajorityWithBackups() {
			a.n.stranded.Store(uint64(a.session))
		}
		close(a.n.drained)
	})
	if a.stopping {
		a.stopServing()
	}
}

// endsMajorityWithBackups reports whether the session has backups while its stop ends the majority. If it gave them up:
//
//	1 A and B stop, so C has all shards. 2 A and B start without values, and must wait for C.
func (a *agent) endsMajorityWithBackups() (ends bool) {
	if !a.backups.active() || a.session == 0 {
		return false
	}
	voters := a.n.voterIDs()
	a.n.fsm.view(func(st *control.State) {
		remaining := 0
		for _, c := range st.Candidates(a.session) {
			if slices.Contains(voters, c.Node) {
				remaining++
			}
		}
		hasBackups := slices.ContainsFunc(st.Shards, func(s control.Shard) bool { return s.Backup.On == a.session })
		ends = hasBackups && remaining <= len(voters)/2
	})
	return ends
}

// stopServing ends the session for good.
func (a *agent) stopServing() {
	if !a.stop {
		a.stop, a.stopsClean = true, true
		a.holder.Stop()
		a.endSession()
	}
}

// isDrained reports whether a clean stop need not wait any more: this node owns nothing and no backup is due,
// or no other node can take its shards, or the time is up. A shard that is moving here counts: its
// owner may have proposed Moved before the stop began, and then no node would serve it until
// this process ends. Later handovers are refused: see receivePart.
func (a *agent) isDrained() bool {
	if a.session == 0 || a.suspended || !time.Now().Before(a.drainBy) {
		return true
	}
	owns, needed := false, false
	a.n.fsm.view(func(st *control.State) {
		// The search begins where the last one ended, so that it passes each shard that has left once.
		for i := range st.Shards {
			at := (a.owned + i) % len(st.Shards)
			if s := &st.Shards[at]; s.Session == a.session || s.Transfer.To == a.session {
				owns, a.owned = true, at
				break
			}
		}
		needed = owns || st.BackupsDue() > 0
	})
	if a.othersTakeShards() {
		return !needed
	}
	return a.movesHaveEnded()
}

// movesHaveEnded reports whether a stop in which no node takes shards may go on. The end of a move takes its shard to the next epoch,
// so it must come before the values are saved. The moves of other nodes get a moment, too: they may end here, or need this node's
// vote.
func (a *agent) movesHaveEnded() bool {
	if a.aloneSince.IsZero() {
		a.aloneSince = time.Now()
	}
	pending := false
	a.n.fsm.view(func(st *control.State) {
		for i := range st.Shards {
			s := &st.Shards[i]
			pending = pending || s.Transfer.ID != 0 || s.Session == a.session && s.Via != 0 && a.open[i] == 0
		}
	})
	return len(a.moves) == 0 && (!pending || time.Since(a.aloneSince) >= closedLimit)
}

func (a *agent) othersTakeShards() (others bool) {
	a.n.fsm.view(func(st *control.State) {
		for id, m := range st.Members {
			s, there := st.Sessions[m.Session]
			if there && id != a.n.id.Node && !m.Draining && !m.Removed && !s.Draining {
				others = true
			}
		}
	})
	return others
}
