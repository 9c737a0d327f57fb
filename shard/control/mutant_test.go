package control

import (
	"time"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/shard"
)

// The mutants of this package; `make mutants` runs them. A rule that callers of the package
// have to keep is broken in the simulation, which is the caller there.
func _(st *State, h *Holder, g *Grantor, s *Shard, session *Session, settings *Settings, d Deadline, now Reading, mono Mono,
	index uint64, m Member, id shard.Session, at Reading, open shard.Epoch, mine shard.Session, items []Code, i int, code Code,
	length time.Duration, last seenRenewal, p *simProc, sh *simShard,
	register Register, over Expire, forget RemoveMember, owner Assignment, moved Moved, cancel Cancel, note NotedShard, quiet QuietShard, fence FencedShard,
) {
	// Two clocks, two questions.
	mutant.New("U8: a holder asks the monotonic clock alone").In(Deadline.Held).Always(now.Wall < d.Wall)
	mutant.New("R2: the leader asks the wall clock").
		In((*simProc).lead).Replace(p.read().Mono, Mono(p.read().Wall)).
		In((*simProc).checkTerm).Replace(p.read().Mono, Mono(p.read().Wall)).
		In((*simProc).applied).Replace(p.read().Mono, Mono(p.read().Wall))

	// Sessions.
	mutant.New("a holder counts from the answer").
		In((*Holder).Applied).
		Replace(deadline(at, h.ttl), deadline(now, h.ttl))
	mutant.New("R3: a holder uses the TTL that is set now").
		In((*Holder).Applied).
		Replace(deadline(at, h.ttl), deadline(at, st.Settings.TTL))
	mutant.New("R5: a renewal is sent again under its number").
		In((*Holder).Send).
		Before(func() { h.seq++ }, func() {
			if h.seq > 0 && len(h.sent) > 0 {
				h.seq--
				h.sent = h.sent[:len(h.sent)-1]
			}
		})
	mutant.New("a registration counts from when it is known").
		In((*Holder).Applied).
		After(h.takeSession, func() {
			if h.phase == live {
				h.deadline = deadline(now, st.Sessions[h.session].TTL)
			}
		})
	mutant.New("H8: a process takes the node's newest session for its own").
		In((*Holder).takeSession).
		Before(session.Life != h.life, func() {
			if member := st.Members[h.node]; member.Session != 0 {
				session.Life, session.Count = member.Life, member.Count
			}
		})
	mutant.New("R5: a session that expired is renewed").In((*Holder).Expire).Always(h.deadline.Held(now))
	mutant.New("R5: a session ends in spite of a newer renewal").In((*State).applyExpire).Never(session.Seq != over.Seq)
	mutant.New("H8: a registration ends the former session of the node").
		In((*State).applyRegister).
		Before(shard.Session(index), func() {
			if old := st.Members[register.Node].Session; old != 0 {
				st.endSession(old, nil)
			}
		})
	mutant.New("H8: a shard belongs to a node, not to its session").
		In((*State).Next).
		Replace(s.Session != mine, !st.live(s.Session) || st.Sessions[s.Session].Node != st.Sessions[mine].Node)
	mutant.New("R15: forget ends a session by force").
		In((*State).applyRemoveMember).
		Before(m.Session == 0, func() {
			if m.Session != 0 {
				st.Members[forget.Node] = m
				st.endSession(m.Session, nil)
				m = st.Members[forget.Node]
			}
		})

	// The leader.
	mutant.New("the leader waits for the TTL alone").In((*Settings).Wait).Replace(settings.stretch(length)+settings.Slack, length)
	mutant.New("a new leader does not wait").In((*Grantor).Elected).Replace(seenRenewal{session.Seq, mono}, seenRenewal{session.Seq, mono - Mono(session.Wait)})
	mutant.New("H9: a leader decides before its term is agreed on").
		In((*sim).elect).
		After(p.grantor.Deposed, func() { p.grantor.Elected(p.read().Mono-Mono(simSecond)*3, p.st) })
	mutant.New("a leader counts from the first renewal").In((*Grantor).Applied).Never(last.seq != session.Seq)
	mutant.New("R5: the session of the only member counts from its last renewal").In((*Grantor).Applied).Never(id == mine)
	mutant.New("R5: one of several members serves without renewals").In((*State).soleSession).Always(len(st.Members) == 1)
	mutant.New("R5: an old renewal ends a prolonged session").In((*Holder).extend).Always(d.Mono > h.deadline.Mono)
	mutant.New("a session ends by a renewal that was not waited for").In((*Grantor).Duties).Replace(g.renewals[id].seq, g.renewals[id].seq+1)

	// Owners and epochs.
	mutant.New("an assignment takes a shard from its owner").
		In((*State).applyAssign).
		Never(st.Shards[owner.Shard].Session != 0 || st.Shards[owner.Shard].Epoch != owner.Epoch)
	mutant.New("an unplanned change keeps the epoch").In((*State).changeOwner).Skip(func() { s.Epoch++ })
	mutant.New("a planned move keeps the epoch").
		In((*State).applyMoved).
		Never(!st.raiseEpoch(moved.Shard, 0)).
		Before(func() { s.NearWait = moved.Near }, func() { s.Transfer = Transfer{} })
	mutant.New("R15: a move is made under no transfer").
		In((*State).applyMoved).
		Never(moved.Transfer == 0 || st.Shards[moved.Shard].Transfer != Transfer{})
	mutant.New("R15: a move is made at any epoch, from any owner").
		In((*State).applyMoved).
		Before(code != OK, func() {
			if int(moved.Shard) < len(st.Shards) && st.live(moved.To) {
				code = OK
				st.Shards[moved.Shard].Transfer = Transfer{ID: moved.Transfer, To: moved.To}
			}
		})
	mutant.New("R15: an owner opens its gate before the cancel is agreed on").
		In((*simProc).work).
		Before(Cancel{From: sh.session}, func() { sh.shut = false })
	mutant.New("H6: the gate is open while a shard is handed over").
		In((*simProc).move).
		After(sh.shutAt, func() { sh.shut = false })
	mutant.New("R6: a shard is served without its transfer").In((*State).Next).Replace(GiveUp, OpenCold)
	mutant.New("R6: memory from before a change of owner is used").In((*State).Next).Always(open >= s.Since)

	// Notes and doubt.
	mutant.New("H4: doubt is forgotten by a second change").
		In((*State).changeOwner).
		Before(s.Noted.Fenced || s.DoubtBelow > 0, func() {
			if !s.Noted.Fenced {
				s.DoubtBelow = 0
			}
		})
	mutant.New("an unplanned change ignores the note").In((*State).changeOwner).Replace(s.Noted.Fenced || s.DoubtBelow > 0, s.DoubtBelow > 0)
	mutant.New("H4: the note of bounded intents is forgotten by a change").
		In((*State).changeOwner).
		Before(func() { s.Noted.Fenced = false }, func() { s.Noted.Bounded = 0 })
	mutant.New("R4: a planned move forgets the note").
		In((*State).applyMoved).
		Before(func() { s.NearWait = moved.Near }, func() { s.Noted = shard.Note{} })
	mutant.New("R4: a cancel forgets the note").
		In((*State).applyCancel).
		Before(st.Shards[cancel.Shard].Epoch, func() { st.Shards[cancel.Shard].Noted = shard.Note{} })
	mutant.New("H6: a note is accepted from a former owner").In((*State).applyNote).Never(items[i] != OK)
	mutant.New("R17: an intent begins before its note is agreed on").
		In((*simProc).begin).
		Before(Note{Session: sh.session}, func() { sh.noted = shard.Note{Fenced: true, Bounded: 5 * time.Second} })
	mutant.New("R4: quiet overtakes a note").In((*State).applyQuiet).Never(st.Shards[quiet.Shard].Notes != quiet.Notes)
	mutant.New("H2: a fence clears the doubt wherever it is").In((*State).applyFenced).Never(fence.Token < st.Shards[fence.Shard].DoubtBelow)
	mutant.New("H4: an owner begins without the doubt").In((*State).Start).Replace(s.DoubtBelow, 0)
	mutant.New("a closure is as long as the intent, on a clock that may be faster").
		In((*Settings).Closure).
		Replace(settings.stretch(length)+settings.Margin, length)
	mutant.New("the newest bounded intent is noted, not the longest").
		In((*State).applyNote).
		After(max(s.Noted.Bounded, wholeMillis(note.Note.Bounded)), func() {
			if note.Note.Bounded > 0 {
				s.Noted.Bounded = wholeMillis(note.Note.Bounded)
			}
		})

	// Recovery.
	mutant.New("R10: a recovery continues with the epochs that it knows").In((*State).Recover).Skip(func() { s.Epoch += recoveredEpochs })
	mutant.New("R10: a recovery doubts only what it knows of").In((*State).Recover).Skip(s.DoubtBelow)
	mutant.New("R10: a recovery closes only what it knows of").In((*State).Recover).Skip(s.Noted)
	mutant.New("R10: a recovery waits for the TTL that it knows").
		In((*State).Recover).
		Replace(Session{TTL: MaxTTL}, Session{TTL: st.Settings.TTL, Wait: st.Settings.Wait(st.Settings.TTL)})
	mutant.New("R10: a recovery does not wait for nodes that it cannot know").
		In((*State).Recover).
		Before(s.DoubtBelow, func() { s.Session = 0 })
}

func _(st *State, s *Shard, backup, r Replica, f FillShard, moved Moved, resume Resume, partner, ended shard.Session,
	g *Grantor, now Mono, heard int, voters []string, session Session, member Member, copied Copy,
) {
	mutant.New("D1: a takeover ignores the backup").In((*State).inherit).Always(backup.ID == 0)
	mutant.New("D1: an ended session stays a backup").In((*State).dropReplicas).Never(r.On == ended)
	mutant.New("D3: Filled counts for a later fill").In((*State).applyFills).Never(s.Next.ID != f.Next)
	mutant.New("D1: a shard moves to a node that is not its backup").
		In((*State).applyMoved).Never(st.Shards[moved.Shard].Backup.On != moved.To)
	mutant.New("D1: a move keeps the ids").In((*State).applyMoved).Skip(s.swapWithBackup)
	mutant.New("D7: Resume keeps a backup that lacks a change").In((*State).applyResume).Skip(s.dropBackups)
	mutant.New("D7: Resume claims values that were not loaded").In((*State).applyResume).Replace(resume.Loaded, uint64(shard.MaxCount))
	mutant.New("D1: a recovery keeps the replicas").In((*State).Recover).Skip(st.dropValues)
	mutant.New("D8: nothing is awaited").In((*Grantor).awaits).Always(!st.HasDurable())
	mutant.New("D8: a silent partner counts").In((*Grantor).isMissing).Never(g.silence(now, ended) > session.TTL/2)
	mutant.New("D8: a backup is not awaited").In((*State).Partners).Never(s.Backup.On == ended)
	mutant.New("D8: the wait has no end").In((*Grantor).awaits).Always(g.silence(now, ended) < SilentWait)
	mutant.New("D8: a stopping partner counts").In((*State).stopTogether).Never(st.Sessions[ended].Draining && st.Sessions[partner].Draining)
	mutant.New("D13: a timer ends the last copies").In((*Grantor).awaits).Never(st.canTakeOffline())
	mutant.New("D13: no shard goes offline").In((*State).addOfflineCopy).Always(session.Journal() == 0)
	mutant.New("D13: another journal counts").In((*State).isGone).Never(member.Journal() != copied.Journal)
	mutant.New("D13: the owner in between becomes the backup").In((*State).settle).Skip(s.dropBackups)
	mutant.New("D13: the last copies are released").In((*Grantor).Keeps).Never(st.canTakeOffline())
	mutant.New("D13: an heir expires").In((*Grantor).awaits).Never(st.mayInherit(ended))
	mutant.New("D13: a session without a journal takes its shards offline").In((*Grantor).toTakeOffline).Never(!st.canTakeOffline())
	mutant.New("D9: a leader is always heard").In((*Grantor).Unheard).Always(heard > len(voters)/2)
	mutant.New("D1: the first declaration gives no ids").In((*State).applyDeclare).Skip(st.dropValues)
}
