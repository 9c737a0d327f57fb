package control

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// script is the log of a cluster with three nodes, A, B and C, and four shards at epoch 5
// without an owner.
type script struct {
	*testing.T
	st *State
}

func newScript(t *testing.T) *script {
	s := &script{t, new(State)}
	s.must(Init{Cluster: "c", Settings: DefaultSettings(), Shards: []InitialShard{{Epoch: 5}, {Epoch: 5}, {Epoch: 5}, {Epoch: 5}}})
	for _, n := range []string{"A", "B", "C"} {
		s.must(PutMember{Node: n, Birth: "b", Client: n + ":11211"})
	}
	return s
}

// apply applies the next entry of the log.
func (s *script) apply(e Entry) Result {
	s.Helper()
	r, err := s.st.Execute(s.st.Index+1, Encode(e))
	require.NoError(s, err)
	require.NoError(s, s.st.Check())
	return r
}

// must applies an entry that takes effect, with all its items.
func (s *script) must(e Entry) Result {
	s.Helper()
	r := s.apply(e)
	require.Equal(s, OK, r.Code, "%T%+v", e, e)
	for _, c := range r.Items {
		require.Equal(s, OK, c, "%T%+v", e, e)
	}
	return r
}

// refused applies an entry that has no effect at all.
func (s *script) refused(want Code, e Entry) {
	s.Helper()
	before, err := Restore(s.st.Snapshot())
	require.NoError(s, err)
	r := s.apply(e)
	got := r.Code
	if len(r.Items) == 1 {
		got = r.Items[0]
	}
	require.Equal(s, want, got, "%T%+v", e, e)
	require.Empty(s, r.Changed)
	before.Index = s.st.Index
	require.Equal(s, before.Snapshot(), s.st.Snapshot(), "a refused entry leaves nothing behind")
}

// register registers a process of a node.
func (s *script) register(node string, life uint64) shard.Session {
	s.Helper()
	s.must(Register{Node: node, Birth: "b", Life: life, Count: 1})
	return s.st.Members[node].Session
}

func (s *script) assign(id shard.ID, to shard.Session) {
	s.Helper()
	s.must(Assign{[]Assignment{{id, s.st.Shards[id].Epoch, to}}})
}

func (s *script) planMove(id shard.ID, to shard.Session) Moved {
	s.Helper()
	rec := s.st.Shards[id]
	s.must(Plan{rec.Session, []Assignment{{id, rec.Epoch, to}}})
	return Moved{Shard: id, Transfer: s.st.Index, Epoch: rec.Epoch, From: rec.Session, To: to}
}

func (s *script) note(id shard.ID, n shard.Note) Note {
	rec := s.st.Shards[id]
	return Note{rec.Session, []NotedShard{{id, rec.Epoch, n}}}
}

func at(d time.Duration) Reading { return Reading{Mono(d), Wall(d)} }

const ms = time.Millisecond

var fencedNote = shard.Note{Fenced: true}

// 1 Epoch of A: an intent is noted. 2 A dies: B is in doubt; no client fences or begins an
//
//	intent. 3 B dies: C must still be in doubt. Only a fence above all tokens ends that.
func TestSchedule_H4_DoubtSurvivesTwoChanges(t *testing.T) {
	s := newScript(t)
	a, b, c := s.register("A", 1), s.register("B", 1), s.register("C", 1)
	s.assign(0, a)
	s.must(s.note(0, fencedNote))
	s.must(Expire{a, 0, []Assignment{{0, 6, b}}})
	require.Equal(t, Start{Epoch: 7, DoubtBelow: shard.Epoch(7).Base(), TagFloor: shard.Epoch(7).Base()}, s.st.Start(0))
	s.must(Expire{b, 0, []Assignment{{0, 7, c}}})
	require.Equal(t, shard.Epoch(8).Base(), s.st.Start(0).DoubtBelow)
	s.refused(Stale, Fenced{[]FencedShard{{0, shard.Epoch(8).Base() - 1}}})
	s.must(Fenced{[]FencedShard{{0, shard.Epoch(8).Base()}}})
	require.Zero(t, s.st.Start(0).DoubtBelow)
}

// A restart, clean or not, is a change like any other.
func TestSchedule_H4_AReleaseKeepsDoubtAndClosure(t *testing.T) {
	s := newScript(t)
	a := s.register("A", 1)
	s.assign(0, a)
	s.must(s.note(0, shard.Note{Fenced: true, Bounded: 5 * time.Second}))
	s.must(s.note(0, shard.Note{Bounded: time.Second}))
	for life := range uint64(2) {
		s.must(Release{Node: "A", Session: a})
		a = s.register("A", life+2)
		s.assign(0, a)
		start := s.st.Start(0)
		require.Equal(t, start.Epoch.Base(), start.DoubtBelow)
		require.GreaterOrEqual(t, start.Closed, 6500*ms)
		require.Less(t, start.Closed, 6501*ms)
	}
}

// The receiver knows intents only from the handover. So the entry that makes it the owner names
// the transfer, and without the handover the shard is not served.
func TestSchedule_H5_TheHandoverIsNeeded(t *testing.T) {
	s := newScript(t)
	a, b := s.register("A", 1), s.register("B", 1)
	s.assign(0, a)
	m := s.planMove(0, b)
	s.must(m)
	holds := func(id uint64) bool { return id == m.Transfer }
	require.Equal(t, Close, s.st.Next(0, a, 6, nil))
	require.Equal(t, OpenMoved, s.st.Next(0, b, 0, holds))
	require.Equal(t, GiveUp, s.st.Next(0, b, 0, func(uint64) bool { return false }))
	require.Equal(t, m.Transfer, s.st.Start(0).Via)
	require.Zero(t, s.st.Start(0).Closed, "the handover has it")

	s.must(s.note(0, fencedNote))
	s.must(Reset{Session: b, Items: []ShardEpoch{{0, 7}}})
	require.Equal(t, OpenCold, s.st.Next(0, b, 0, nil))
	require.Equal(t, shard.Epoch(8).Base(), s.st.Start(0).DoubtBelow)
}

// 1 A requests a note of epoch 6. 2 The shard moves, or is lost. 3 The note arrives: if it
//
//	were accepted, A would add an intent to memory that is not used any more.
func TestSchedule_H6_ANoteOfAnotherEpochIsRefused(t *testing.T) {
	s := newScript(t)
	a, b := s.register("A", 1), s.register("B", 1)
	s.assign(0, a)
	late := s.note(0, fencedNote)
	s.must(s.planMove(0, b))
	s.refused(Stale, late)
	s.refused(Stale, Note{a, []NotedShard{{0, 7, fencedNote}}})
	s.refused(NotFound, Note{b, []NotedShard{{9, 7, fencedNote}}})
	s.refused(Refused, s.note(0, shard.Note{Bounded: time.Hour}))
	s.must(s.note(0, fencedNote))
}

// The next owner waits for near sessions that the former one could not flush.
func TestSchedule_H7_NearSessionsOfTheFormerOwner(t *testing.T) {
	s := newScript(t)
	a, b := s.register("A", 1), s.register("B", 1)
	s.assign(0, a)
	require.Zero(t, s.st.Start(0).Near)
	m := s.planMove(0, b)
	m.Near = time.Second
	s.must(m)
	require.GreaterOrEqual(t, s.st.Start(0).Near, 1300*ms)
	s.must(Release{Node: "B", Session: b, Near: 2 * time.Second})
	s.assign(0, a)
	require.GreaterOrEqual(t, s.st.Start(0).Near, 2500*ms)
	s.must(Expire{a, 0, nil})
	require.GreaterOrEqual(t, s.st.Start(0).Near, 2500*ms, "how much of it has passed is unknown")
}

// 1 The old process of A is paused; its session lives. 2 A new one registers. The shards stay
//
//	with the old session until it ends.
func TestSchedule_H8_ARegistrationTakesNoShard(t *testing.T) {
	s := newScript(t)
	old := s.register("A", 1)
	s.assign(0, old)
	now := s.register("A", 2)
	require.NotEqual(t, old, now)
	require.Equal(t, old, s.st.Shards[0].Session)
	require.Equal(t, Keep, s.st.Next(0, now, 0, nil), "the new process does not serve it")
	require.Equal(t, Keep, s.st.Next(0, old, 6, nil), "the old one may")
	s.refused(Refused, Renew{[]Renewal{{old, 1}}})
	s.refused(Stale, Assign{[]Assignment{{0, 6, now}}})
	s.must(Expire{old, 0, []Assignment{{0, 6, now}}})
	require.Equal(t, OpenCold, s.st.Next(0, now, 0, nil))
}

// 1 The old process of A has a session and shards. 2 The new one registers, but has not
//
//	applied that yet. 3 Its session ends. 4 It applies both: the newest session of A is that
//	of the old process.
func TestSchedule_H8_TheNewestSessionBelongsToAnotherProcess(t *testing.T) {
	s := newScript(t)
	old := s.register("A", 1)
	s.assign(0, old)
	h := NewHolder("A", "b", 2)
	s.must(h.Send(at(0))[0])
	its := s.st.Members["A"].Session
	s.must(Expire{its, 0, nil})
	require.Equal(t, old, s.st.Members["A"].Session)
	h.Applied(at(ms), s.st)
	_, _, ok := h.Live(at(ms))
	require.False(t, ok)
}

// With several nodes the lock of a directory ends no session: a node may have been started from
// a copy.
func TestSchedule_H8_TheLockCountsForASingleNodeOnly(t *testing.T) {
	s := newScript(t)
	a := s.register("A", 1)
	s.refused(Refused, Release{Node: "A", Session: a, ByLock: true})
	s.refused(Refused, Release{Node: "B", Session: a})
	s.must(RemoveMember{"B"})
	s.must(RemoveMember{"C"})
	s.must(Release{Node: "A", Session: a, ByLock: true})
}

// 1 L1 decides that A's session has expired, and is cut off with that entry in its log. 2 L2
//
//	leads, and A renews. 3 L1's entry is agreed on after all.
func TestSchedule_H9_AnOldLeadersDecision(t *testing.T) {
	s := newScript(t)
	a, b := s.register("A", 1), s.register("B", 1)
	s.assign(0, a)
	var l1, l2 Grantor
	s.must(Term{1, "B"})
	l1.Elected(0, s.st)
	decided := l1.Duties(Mono(4*time.Second), s.st)
	require.Contains(t, decided, Entry(Expire{Session: a, Owners: nil}))

	s.must(Renew{[]Renewal{{a, 1}}})
	s.must(Term{2, "C"})
	l2.Elected(Mono(time.Hour), s.st)
	require.Empty(t, l2.Duties(Mono(time.Hour+3600*ms), s.st), "it waits as long as A may serve")
	for _, e := range decided {
		if over, ok := e.(Expire); ok && over.Session == a {
			s.refused(Stale, over)
		}
	}
	require.Equal(t, a, s.st.Shards[0].Session)
	_ = b
}

// A step of the leader's wall clock ends no session: the waiting party does not even get it.
// The holder stops by either clock.
func TestSchedule_R2_TwoClocksTwoQuestions(t *testing.T) {
	d := deadline(at(10*time.Second), 3*time.Second)
	require.True(t, d.Held(at(12999*ms)))
	require.False(t, d.Held(at(13*time.Second)))
	require.False(t, d.Held(Reading{Mono(11 * time.Second), Wall(time.Hour)}), "the wall clock was stepped, or the machine slept")
	require.False(t, d.Held(Reading{Mono(13 * time.Second), 0}), "the wall clock was set back")

	require.False(t, SurelyExpired(Mono(10*time.Second), 3700*ms, Mono(13699*ms)))
	require.True(t, SurelyExpired(Mono(10*time.Second), 3700*ms, Mono(13700*ms)))
}

// The monotonic clock may stand still while a machine sleeps.
func TestSchedule_U8_ASleepEndsTheSession(t *testing.T) {
	s := newScript(t)
	h := NewHolder("A", "b", 1)
	s.must(h.Send(at(0))[0])
	h.Applied(at(ms), s.st)
	_, _, ok := h.Live(Reading{Mono(2 * ms), Wall(2 * ms)})
	require.True(t, ok)
	_, _, ok = h.Live(Reading{Mono(2 * ms), Wall(time.Minute)})
	require.False(t, ok)
}

// Settings belong to the cluster, and a session keeps the TTL that it was granted with.
func TestSchedule_R3_ASessionKeepsItsTTL(t *testing.T) {
	s := newScript(t)
	h := NewHolder("A", "b", 1)
	s.must(h.Send(at(0))[0])
	h.Applied(at(ms), s.st)
	longer := DefaultSettings()
	longer.TTL, longer.Changes = 10*time.Second, 1
	s.must(Set{longer})
	s.refused(Stale, Set{longer})
	s.must(h.Send(at(time.Second))[0])
	h.Applied(at(1001*ms), s.st)
	_, d, ok := h.Live(at(1001 * ms))
	require.True(t, ok)
	require.Equal(t, deadline(at(time.Second), 3*time.Second), d)
	require.Equal(t, 3*time.Second, s.st.Sessions[s.st.Members["A"].Session].TTL)

	b := s.register("B", 1)
	require.Equal(t, 10*time.Second, s.st.Sessions[b].TTL)
	require.GreaterOrEqual(t, s.st.Sessions[b].Wait, 12100*ms)
	longer.Changes, longer.TTL = 2, 0
	s.refused(Refused, Set{longer})
}

// The note stays through a planned move, a cancelled one and a raise, until an unplanned change
// or Quiet.
func TestSchedule_R4_PlannedChangesKeepTheNote(t *testing.T) {
	s := newScript(t)
	a, b := s.register("A", 1), s.register("B", 1)
	s.assign(0, a)
	s.must(s.note(0, fencedNote))
	m := s.planMove(0, b)
	s.must(Cancel{0, m.Transfer, 6, a})
	require.Equal(t, RaiseEpoch, s.st.Next(0, a, 6, nil), "it still has its items and intents")
	s.must(Raise{Session: a, Shard: 0, From: 7, AtLeast: 20})
	require.Equal(t, shard.Epoch(20), s.st.Shards[0].Epoch)
	s.must(s.planMove(0, b))
	require.Equal(t, fencedNote, s.st.Start(0).Noted)
	s.must(Expire{b, 0, []Assignment{{0, 21, a}}})
	require.Equal(t, shard.Epoch(22).Base(), s.st.Start(0).DoubtBelow, "B had no intent of its own, but inherited one")

	s.must(s.note(0, fencedNote))
	quiet := Quiet{a, []QuietShard{{0, 22, s.st.Shards[0].Notes}}}
	s.must(s.note(0, fencedNote))
	s.refused(Stale, quiet)
	quiet.Items[0].Notes++
	s.must(quiet)
	require.Equal(t, shard.Note{}, s.st.Start(0).Noted)
	require.NotZero(t, s.st.Start(0).DoubtBelow, "only a fence clears doubt")
}

// a) A renewal that is repeated has its own number and time.
func TestSchedule_R5_EachRenewalHasItsOwnTime(t *testing.T) {
	s := newScript(t)
	h := NewHolder("A", "b", 1)
	s.must(h.Send(at(0))[0])
	h.Applied(at(ms), s.st)
	first, second := h.Send(at(100 * ms))[0], h.Send(at(2 * time.Second))[0]
	require.NotEqual(t, first, second)
	s.must(first)
	h.Applied(at(2100*ms), s.st)
	_, d, _ := h.Live(at(2100 * ms))
	require.Equal(t, deadline(at(100*ms), 3*time.Second), d, "the first one was granted")
	s.must(second)
	s.refused(Stale, first) // b) a copy of an older one
	h.Applied(at(2200*ms), s.st)
	_, d, _ = h.Live(at(2200 * ms))
	require.Equal(t, deadline(at(2*time.Second), 3*time.Second), d)
}

// c) A node whose session has expired by its own clocks rejects everything. A renewal that was
// applied meanwhile shows that the session exists, so it continues with all that is in memory.
func TestSchedule_R5_ASuspendedSessionContinues(t *testing.T) {
	s := newScript(t)
	h := NewHolder("A", "b", 1)
	s.must(h.Send(at(0))[0])
	h.Applied(at(ms), s.st)
	id, _, _ := h.Live(at(ms))
	require.False(t, h.Expire(at(3*time.Second)), "nothing is dropped")
	require.True(t, h.Suspended())
	h.Applied(at(3100*ms), s.st) // nothing was renewed
	_, _, ok := h.Live(at(3100 * ms))
	require.False(t, ok)
	renewal := h.Send(at(3200 * ms))
	require.Len(t, renewal, 1)
	s.must(renewal[0])
	h.Applied(at(3300*ms), s.st)
	now, d, ok := h.Live(at(3300 * ms))
	require.True(t, ok)
	require.Equal(t, id, now)
	require.Equal(t, deadline(at(3200*ms), 3*time.Second), d)
}

func TestSuspensionLastsForPatience(t *testing.T) {
	for _, paused := range []bool{false, true} {
		s := newScript(t)
		h := NewHolder("A", "b", 1)
		h.Patience = time.Minute
		s.must(h.Send(at(0))[0])
		h.Applied(at(ms), s.st)
		if !paused {
			require.False(t, h.Expire(at(3*time.Second)))
			require.Len(t, h.Send(at(62*time.Second)), 1, "it still renews")
		}
		require.True(t, h.Expire(at(63*time.Second)))
	}
}

// The wall clock is set forward by an hour. What was sent before does not count.
func TestAWallClockThatIsSetForward(t *testing.T) {
	s := newScript(t)
	h := NewHolder("A", "b", 1)
	s.must(h.Send(at(0))[0])
	h.Applied(at(ms), s.st)
	s.must(h.Send(at(100 * ms))[0])
	stepped := func(d time.Duration) Reading { r := at(d); r.Wall += Wall(time.Hour); return r }
	h.Applied(stepped(200*ms), s.st)
	require.True(t, h.Suspended())
	s.must(h.Send(stepped(300 * ms))[0])
	h.Applied(stepped(400*ms), s.st)
	_, _, ok := h.Live(stepped(400 * ms))
	require.True(t, ok)
}

// d) The session ended while the node was suspended, and its shards came back to the node. A
// renewal grants nothing, and everything is dropped first.
func TestSchedule_R5_ARenewalAfterTheEndGrantsNothing(t *testing.T) {
	s := newScript(t)
	h := NewHolder("A", "b", 1)
	s.must(h.Send(at(0))[0])
	h.Applied(at(ms), s.st)
	old, _, _ := h.Live(at(ms))
	h.Expire(at(4 * time.Second))
	s.must(Expire{Session: old})
	s.refused(NotFound, h.Send(at(4 * time.Second))[0])
	h.Applied(at(4100*ms), s.st)
	require.True(t, h.Expire(at(4100*ms)))
	require.Empty(t, h.Send(at(4100*ms)), "first everything is dropped")
	release, ok := h.Dropped()
	require.True(t, ok)
	require.Equal(t, old, release.Session)
	next := h.Send(at(4200 * ms))
	require.Len(t, next, 2, "the release may have been lost")
	s.refused(NotFound, next[0])
	s.must(next[1])
	h.Applied(at(4300*ms), s.st)
	now, _, ok := h.Live(at(4300 * ms))
	require.True(t, ok)
	require.Greater(t, now, old)
	require.Len(t, h.Send(at(4400*ms)), 1)
}

// onlyMember returns a cluster of A alone, with its session.
func onlyMember(t *testing.T) (*script, *Holder) {
	s := &script{t, new(State)}
	s.must(Init{Cluster: "c", Settings: DefaultSettings(), Shards: []InitialShard{{Epoch: 5}}})
	s.must(PutMember{Node: "A", Birth: "b"})
	h := NewHolder("A", "b", 1)
	s.must(h.Send(at(0))[0])
	h.Applied(at(ms), s.st)
	return s, h
}

// 1 A is the only member, and its log cannot be written. It serves on without renewals. 2 The disk
// works again: B joins, and an old renewal is granted. 3 B must not own a shard of A before A's
// session, which was prolonged last in 1, is over.
func TestSchedule_R5_TheOnlyMemberNeedsNoRenewals(t *testing.T) {
	s, h := onlyMember(t)
	a, _, _ := h.Live(at(ms))
	s.assign(0, a)
	s.must(Term{1, "A"})
	var g Grantor
	g.Elected(Mono(ms), s.st)

	var renewal Entry
	for now := time.Second; now <= 20*time.Second; now += time.Second {
		h.Applied(at(now), s.st)
		h.Prolong(at(now), s.st)
		if now == 19*time.Second {
			renewal = h.Send(at(now + 500*ms))[0] // alone it would end the session at 22.5 s
		}
		if now < 18*time.Second { // the leader's goroutine then does not run for a while
			g.Applied(Mono(now), s.st)
			require.Empty(t, g.Duties(Mono(now), s.st))
		}
	}
	end := 23 * time.Second

	s.must(PutMember{Node: "B", Birth: "b"})
	s.register("B", 1)
	for now := 21 * time.Second; now < end; now += 100 * ms {
		if now == 22*time.Second {
			s.must(renewal)
		}
		h.Applied(at(now), s.st)
		h.Prolong(at(now), s.st)
		session, until, live := h.Live(at(now))
		require.True(t, live, "the old renewal does not end it")
		require.Equal(t, a, session)
		require.Equal(t, deadline(at(0), end), until, "two members need the log")
		g.Applied(Mono(now), s.st)
		for _, e := range g.Duties(Mono(now), s.st) {
			_, ends := e.(Expire)
			require.False(t, ends)
		}
	}
	over := Mono(22*time.Second) + Mono(s.st.Settings.Wait(3*time.Second))
	g.Applied(over, s.st)
	require.Contains(t, g.Duties(over, s.st), Entry(Expire{Session: a, Seq: 1}))
}

// Another process of the node, as on a copy of its directory, ends that too.
func TestSchedule_R5_AnotherProcessOfTheOnlyMember(t *testing.T) {
	s, h := onlyMember(t)
	s.register("A", 2)
	h.Applied(at(time.Second), s.st)
	h.Prolong(at(time.Second), s.st)
	_, until, _ := h.Live(at(time.Second))
	require.Equal(t, deadline(at(0), 3*time.Second), until)
}

// A process has one session at a time, and a copy of an old registration creates none.
func TestSchedule_R5_ACopyOfARegistration(t *testing.T) {
	s := newScript(t)
	h := NewHolder("A", "b", 1)
	first, second := h.Send(at(0))[0], h.Send(at(time.Second))[0]
	s.must(first)
	s.refused(Stale, first)
	s.refused(Stale, second)
	h.Applied(at(1100*ms), s.st)
	a, d, ok := h.Live(at(1100 * ms))
	require.True(t, ok)
	require.Equal(t, deadline(at(0), 3*time.Second), d, "it counts from the granted registration")
	s.must(Release{Node: "A", Session: a})
	s.refused(Stale, first)
	s.refused(Refused, Register{Node: "A", Birth: "another-directory", Life: 9, Count: 1})
}

// 1 x moves from A to B; A lags. 2 x moves back at once: A gets the handover. 3 A applies
//
//	both.
func TestSchedule_R6_AShardThatMovesBack(t *testing.T) {
	s := newScript(t)
	a, b := s.register("A", 1), s.register("B", 1)
	s.assign(0, a)
	s.must(s.planMove(0, b))
	back := s.planMove(0, a)
	s.must(back)
	require.Equal(t, GiveUp, s.st.Next(0, a, 6, func(uint64) bool { return false }), "A has only its own state of epoch 6")
	require.Equal(t, OpenMoved, s.st.Next(0, a, 6, func(id uint64) bool { return id == back.Transfer }))
	s.must(Raise{Session: a, Shard: 0, From: 8})
	require.Equal(t, OpenMoved, s.st.Next(0, a, 0, func(id uint64) bool { return id == back.Transfer }), "even after a raise before it was opened")
	require.Equal(t, RaiseEpoch, s.st.Next(0, a, 8, nil))
	s.must(Reset{Session: a, Items: []ShardEpoch{{0, 9}}})
	require.Equal(t, OpenCold, s.st.Next(0, a, 9, nil), "the memory is older than the reset")
}

// The surviving node may be behind: there may be epochs, serving nodes and open intents that it
// does not know.
func TestSchedule_R10_Recover(t *testing.T) {
	s := newScript(t)
	a := s.register("A", 1)
	s.assign(0, a)
	s.must(RemoveMember{"C"})
	require.True(t, s.st.Recover(77))
	require.NoError(t, s.st.Check())
	require.Equal(t, uint64(77), s.st.Incarnation)
	require.Equal(t, "c", s.st.Cluster)
	require.Equal(t, []shard.Owner{-1, -1, -1, -1}, s.st.Map().Owners)

	var g Grantor
	s.must(Term{9, "B"})
	g.Elected(0, s.st)
	b := s.register("B", 5)
	s.refused(Stale, Assign{[]Assignment{{0, s.st.Shards[0].Epoch, b}}})
	s.must(Renew{[]Renewal{{b, 1}}})
	g.Applied(Mono(36099*ms), s.st)
	require.Empty(t, g.Duties(Mono(36099*ms), s.st), "it waits for the longest possible session")
	for _, e := range g.Duties(Mono(36200*ms), s.st) {
		s.must(e)
	}
	for id := range s.st.Shards {
		start := s.st.Start(shard.ID(id))
		require.Equal(t, b, s.st.Shards[id].Session)
		require.Greater(t, start.Epoch, shard.Epoch(5+1<<12))
		require.Equal(t, start.Epoch.Base(), start.DoubtBelow)
		require.GreaterOrEqual(t, start.Closed, 72*time.Second)
	}
}

// A fence row of an earlier cluster may be above every token: the epoch is raised.
func TestSchedule_R12_RaiseAboveAFenceRow(t *testing.T) {
	s := newScript(t)
	a := s.register("A", 1)
	s.assign(0, a)
	require.Equal(t, shard.Epoch(4000), s.must(Raise{Session: a, Shard: 0, From: 6, AtLeast: 4000}).Epoch)
	s.refused(Stale, Raise{Session: a, Shard: 0, From: 6, AtLeast: 5000})
	require.Equal(t, shard.MaxEpoch, s.must(Raise{Session: a, Shard: 0, From: 4000, AtLeast: shard.MaxEpoch}).Epoch)
	s.refused(Refused, Raise{Session: a, Shard: 0, From: shard.MaxEpoch})
	s.must(Release{Node: "A", Session: a})
	b := s.register("B", 1)
	s.must(Assign{[]Assignment{{0, shard.MaxEpoch, b}}})
	require.Zero(t, s.st.Shards[0].Session, "a shard without tokens has no owner")
}

// A move is valid only for its transfer, epoch and owner, and while the receiver's session
// lives.
func TestSchedule_R15_AMoveIsConditional(t *testing.T) {
	s := newScript(t)
	a, b, c := s.register("A", 1), s.register("B", 1), s.register("C", 1)
	s.assign(0, a)
	m := s.planMove(0, b)
	for name, change := range map[string]func(*Moved){
		"another transfer": func(m *Moved) { m.Transfer++ },
		"no transfer":      func(m *Moved) { m.Transfer = 0 },
		"another epoch":    func(m *Moved) { m.Epoch++ },
		"another owner":    func(m *Moved) { m.From = c },
		"another receiver": func(m *Moved) { m.To = c },
	} {
		t.Run(name, func(t *testing.T) {
			wrong := m
			change(&wrong)
			s.refused(Stale, wrong)
		})
	}
	s.refused(Stale, Plan{a, []Assignment{{0, 6, c}}})
	s.refused(Refused, Plan{a, []Assignment{{0, 6, a}}}.withShard(1, s))
	s.must(Release{Node: "B", Session: b})
	s.refused(Stale, m)
	s.must(Cancel{0, m.Transfer, 6, a})
	s.refused(Stale, m)
	s.refused(Stale, Cancel{0, m.Transfer, 7, a})

	m = s.planMove(0, c)
	s.must(Expire{a, 0, nil})
	s.refused(Stale, m)
}

// withShard changes the plan to another shard.
func (p Plan) withShard(id shard.ID, s *script) Plan {
	s.assign(id, p.From)
	p.Moves[0].Shard, p.Moves[0].Epoch = id, s.st.Shards[id].Epoch
	return p
}

// No entry ends a live session by force.
func TestSchedule_R15_RemoveAndDrainWaitForTheSession(t *testing.T) {
	s := newScript(t)
	a := s.register("A", 1)
	s.assign(0, a)
	s.must(Drain{"A", true})
	s.must(RemoveMember{"A"})
	require.Equal(t, a, s.st.Shards[0].Session)
	require.Equal(t, Keep, s.st.Next(0, a, 6, nil))
	s.refused(Refused, Renew{[]Renewal{{a, 1}}})
	s.refused(Refused, Register{Node: "A", Birth: "b", Life: 2, Count: 1})
	s.refused(Refused, PutMember{Node: "A", Birth: "b"})
	s.must(Expire{a, 0, nil})
	require.NotContains(t, s.st.Members, "A")
	s.must(PutMember{Node: "A", Birth: "another-directory"})
}

// A clean stop takes effect at once; with one node so does a start.
func TestSchedule_R16_AReleaseTakesEffectAtOnce(t *testing.T) {
	s := newScript(t)
	a, b := s.register("A", 1), s.register("B", 1)
	s.assign(0, a)
	var g Grantor
	s.must(Term{1, "B"})
	g.Elected(0, s.st)
	s.must(Release{Node: "A", Session: a})
	g.Applied(Mono(ms), s.st)
	for _, e := range g.Duties(Mono(ms), s.st) {
		s.must(e)
	}
	require.Equal(t, b, s.st.Shards[0].Session)
	s.refused(NotFound, Release{Node: "A", Session: a})
}

// A node that is about to stop gets no shards and hands over its own. The node's next process
// gets its part again.
func TestDrainOfASessionEndsWithIt(t *testing.T) {
	s := newScript(t)
	a, b := s.register("A", 1), s.register("B", 1)
	s.assign(0, a)
	s.assign(1, a)
	s.assign(2, b)
	s.assign(3, b)
	s.must(Term{1, "B"})
	var g Grantor
	g.Elected(0, s.st)
	require.Empty(t, g.Duties(0, s.st))
	s.must(DrainSession{a})
	version := s.st.Version
	s.must(DrainSession{a})
	require.Equal(t, version, s.st.Version, "a copy changes nothing")
	require.Equal(t, []Entry{Plan{From: a, Moves: []Assignment{{0, 6, b}, {1, 6, b}}}}, g.Duties(0, s.st))

	s.must(Release{Node: "A", Session: a})
	s.refused(NotFound, DrainSession{a})
	g.Applied(0, s.st)
	for _, e := range g.Duties(0, s.st) {
		s.must(e)
	}
	require.Len(t, s.st.shardsOf(b), 4)
	a = s.register("A", 2)
	g.Applied(0, s.st)
	back := g.Duties(0, s.st)
	require.Len(t, back, 1)
	require.Len(t, back[0].(Plan).Moves, 2)

	// Without another node it keeps its shards.
	s.must(DrainSession{a})
	s.must(DrainSession{b})
	require.Empty(t, g.Duties(0, s.st))
}
