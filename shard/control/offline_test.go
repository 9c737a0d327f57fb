package control

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// start registers the next process of a node.
func (s *script) start(node string, journal JournalID) shard.Session {
	m := s.st.Members[node]
	s.must(Register{node, m.Birth, m.Life + 1, uint64(journal)<<journalShift + 1})
	return s.st.Members[node].Session
}

// newJournaling is newLeading with the journals 1, 2 and 3, and with B as the backup.
func newJournaling(t *testing.T) *leading {
	s := &leading{script: newScript(t)}
	s.a, s.b, s.l = s.start("A", 1), s.start("B", 2), s.start("C", 3)
	s.must(Term{Term: 99, Node: "C"})
	s.assign(0, s.a)
	s.assign(1, s.l)
	s.must(Declare{1, shard.Prefixes{"cart:"}})
	step := FillShard{Epoch: s.st.Shards[0].Epoch, To: s.b}
	s.must(Fill{s.a, []FillShard{step}})
	step.Next = s.st.Index
	s.must(Filled{s.a, []FillShard{step}})
	s.g.Elected(0, s.st)
	return s
}

// lead applies what the leader proposes at a time, after the renewals of its own session and of others.
func (s *leading) lead(at time.Duration, others ...shard.Session) {
	for _, e := range s.g.Duties(s.renew(at, append(others, s.l)...), s.st) {
		s.must(e)
	}
}

func newOffline(t *testing.T) (s *leading, before Shard) {
	s = newJournaling(t)
	before = s.st.Shards[0]
	s.lead(OfflineWait - time.Second)
	require.Equal(t, before, s.st.Shards[0])
	s.lead(OfflineWait)
	require.Equal(t, s.l, s.st.Shards[0].Session)
	require.Equal(t, []Copy{{before.Values, "A", 1}, {before.Backup.ID, "B", 2}}, s.st.Offline[0])
	return s, before
}

func TestSchedule_D13_EitherCopyEndsTheWait(t *testing.T) {
	for node, journal := range map[string]JournalID{"A": 1, "B": 2} {
		s, before := newOffline(t)
		s.lead(100 * time.Hour)
		require.Equal(t, shard.Role{Index: s.st.Index, Offline: true}, s.st.Role(0, s.l), "the owner serves no durable key")
		restored, err := Restore(s.st.Snapshot())
		require.NoError(t, err)
		require.Equal(t, s.st.Offline, restored.Offline)

		values := map[string]uint64{"A": before.Values, "B": before.Backup.ID}[node]
		back := s.start(node, journal)
		require.Equal(t, values, s.st.Role(0, back).Values, "it keeps its copy")
		s.lead(100*time.Hour, back)
		move := s.st.Shards[0].Transfer
		require.Equal(t, back, move.To)
		r := s.st.Apply(s.st.Index+1, Moved{Transfer: move.ID, Epoch: s.st.Shards[0].Epoch, From: s.l, To: back})
		require.Zero(t, s.st.Emptied(r))
		role := s.st.Role(0, back)
		require.Equal(t, shard.Role{Index: s.st.Index, Values: values, Owns: true, Epoch: role.Epoch}, role, "the former owner is no backup")
	}
}

func TestSchedule_D13_NoTimerEndsTheLastCopies(t *testing.T) {
	s := newJournaling(t)
	require.Empty(t, s.g.expired(s.renew(100*time.Hour, s.l), s.st))
}

func TestSchedule_D13_OnlyTheLossOfAllCopiesEmptiesAShard(t *testing.T) {
	s, _ := newOffline(t)
	s.must(RemoveMember{"A"})
	require.True(t, s.st.IsOffline(0))
	m := s.st.Members["B"]
	r := s.st.Apply(s.st.Index+1, Register{"B", m.Birth, m.Life + 1, 9<<journalShift + 1})
	require.False(t, s.st.IsOffline(0), "B has returned without its journal")
	require.Equal(t, 1, s.st.Emptied(r))
}

// Such a session is left after an upgrade from 0.15.0 for which all nodes were stopped.
func TestSchedule_D13_NoShardGoesOfflineWhileASessionHasNoJournal(t *testing.T) {
	s := newJournaling(t)
	s.must(Release{Node: "C", Session: s.l})
	s.l = s.start("C", 0)
	s.lead(OfflineWait)
	require.Equal(t, s.a, s.st.Shards[0].Session)
	s.lead(SilentWait)
	s.lead(SilentWait + time.Second)
	require.Equal(t, s.l, s.st.Shards[0].Session)
	require.Empty(t, s.st.Offline)
}

// 1 D dies while it runs 0.15.0, and nobody forgets it. 2 The others are upgraded. 3 An owner and its backup are down for a minute.
func TestSchedule_D13_ADeadMemberWithoutAJournalKeepsNoShardOnline(t *testing.T) {
	s := newJournaling(t)
	s.must(PutMember{Node: "D", Birth: "b"})
	s.must(Release{Node: "D", Session: s.start("D", 0)})
	s.lead(OfflineWait)
	s.lead(SilentWait + time.Second)
	require.True(t, s.st.IsOffline(0))
}

// 1 B finds that A has all its values. 2 A crashes, and B inherits its shards. 3 The Release of B arrives.
func TestSchedule_D13_TheLastCopiesAreNotReleased(t *testing.T) {
	s := newJournaling(t)
	release := Release{Node: "B", Session: s.b}
	require.False(t, s.g.Keeps(s.renew(0, s.a, s.b), s.st, release))
	require.True(t, s.g.Keeps(s.renew(2*time.Second, s.b), s.st, release), "A is silent")
	s.lead(10*time.Second, s.b)
	require.Equal(t, s.b, s.st.Shards[0].Session)
	require.True(t, s.g.Keeps(s.renew(10*time.Second, s.b), s.st, release))
}

// 1 A's next process proposes Resume, and pauses. 2 The leader decides to end its session, which has no roles. 3 Resume comes first.
func TestSchedule_D13_AnHeirDoesNotExpire(t *testing.T) {
	s := newJournaling(t)
	heir := s.start("A", 1)
	s.renew(0)
	require.Empty(t, s.g.expired(s.renew(10*time.Second, s.l), s.st))
	s.lead(OfflineWait)
	require.NotContains(t, s.st.Sessions, heir)
	require.True(t, s.st.IsOffline(0))
}

func TestSchedule_D1_OnlyAnOfflineShardMovesWithoutItsValues(t *testing.T) {
	s := newJournaling(t)
	s.refused(Stale, s.planMove(0, s.l))
}

// 1 A shard is offline for A and B. 2 A returns with a damaged journal. 3 Its older values are served, or its copy is struck off.
func TestSchedule_D15_AWithheldCopyIsNeitherUsedNorGivenUp(t *testing.T) {
	s, before := newOffline(t)
	m := s.st.Members["A"]
	holder := NewHolder("A", m.Birth, m.Life+1)
	holder.WithholdJournal()
	s.must(holder.Send(Reading{})[0])
	withholding := s.st.Members["A"].Session
	s.lead(time.Hour, withholding)
	require.Zero(t, s.st.Role(0, withholding).Values)
	require.True(t, s.st.WaitsFor("A", 1))
	require.True(t, s.st.canTakeOffline(), "it is not taken for a process of 0.15.0")
	isA := func(c Candidate) bool { return c.Node == "A" }
	require.False(t, slices.ContainsFunc(s.st.Candidates(0), isA), "no command waits for it to become a backup")

	back := s.start("B", 2)
	require.Equal(t, Replica{before.Backup.ID, back}, s.st.Shards[0].Backup)
}
