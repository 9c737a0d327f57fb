package control

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// leading is a cluster with the leader L, in which A owns the durable values of shard 0, and B has no role yet.
type leading struct {
	*script
	g       Grantor
	a, b, l shard.Session
}

func newLeading(t *testing.T) *leading {
	s := &leading{script: newScript(t)}
	s.a, s.b, s.l = s.register("A", 1), s.register("B", 1), s.register("C", 1)
	s.must(Term{Term: 99, Node: "C"})
	s.assign(0, s.a)
	s.must(Declare{1, shard.Prefixes{"cart:"}})
	s.g.Elected(0, s.st)
	return s
}

// renew applies the renewals of some sessions at a time.
func (s *leading) renew(at time.Duration, sessions ...shard.Session) Mono {
	for _, id := range sessions {
		s.must(Renew{[]Renewal{{id, s.st.Sessions[id].Seq + 1}}})
	}
	s.g.Applied(Mono(at), s.st)
	return Mono(at)
}

// 1 An owner and its backup are cut off. 2 Their sessions expire, and the shard begins empty. 3 Both return with all values.
func TestSchedule_D8_TheLastCopiesAreAwaited(t *testing.T) {
	s := newLeading(t)
	expired := func(at time.Duration, renewed ...shard.Session) []shard.Session {
		return s.g.expired(s.renew(at, append(renewed, s.l)...), s.st)
	}
	require.Equal(t, []shard.Session{s.b}, expired(10*time.Second), "the owner has no backup, and B has no role")

	step := FillShard{Epoch: s.st.Shards[0].Epoch, To: s.b}
	s.must(Fill{s.a, []FillShard{step}})
	step.Next = s.st.Index
	s.must(Filled{s.a, []FillShard{step}})
	require.Empty(t, expired(SilentWait-time.Second), "either of the two may have crashed")
	require.Equal(t, []shard.Session{s.a, s.b}, expired(SilentWait))

	expired(2*SilentWait, s.a, s.b)
	require.Equal(t, []shard.Session{s.a}, expired(2*SilentWait+10*time.Second, s.b), "the backup takes over")
	require.Empty(t, expired(2*SilentWait+20*time.Second))
	s.must(RemoveMember{"A"})
	require.Equal(t, []shard.Session{s.a}, expired(2*SilentWait+21*time.Second), "the operator has given it up")
}

// 1 A and B stop. 2 A ends first, and its session expires while B still renews. 3 B does not return.
func TestSchedule_D8_TheQuickestOfAStopIsAwaited(t *testing.T) {
	for name, c := range map[string]struct{ aStops, bStops bool }{"both": {true, true}, "A": {true, false}, "B": {false, true}} {
		s := newLeading(t)
		step := FillShard{Epoch: s.st.Shards[0].Epoch, To: s.b}
		s.must(Fill{s.a, []FillShard{step}})
		step.Next = s.st.Index
		s.must(Filled{s.a, []FillShard{step}})
		for id, stops := range map[shard.Session]bool{s.a: c.aStops, s.b: c.bStops} {
			if stops {
				s.must(DrainSession{Session: id})
			}
		}
		for _, at := range []time.Duration{10 * time.Second, 3 * SilentWait} {
			expired := s.g.expired(s.renew(at, s.b, s.l), s.st)
			require.Equal(t, c.aStops && c.bStops, len(expired) == 0, "%s, after %v", name, at)
		}
		require.Len(t, s.g.expired(s.renew(4*SilentWait, s.l), s.st), 2, "%s: the wait has an end", name)
	}
}

// 1 A firewall closes the leader's cluster port. 2 Raft goes on. 3 The leader ends the sessions of all healthy nodes.
func TestSchedule_D9_ALeaderNoticesThatItIsUnheard(t *testing.T) {
	s := newLeading(t)
	voters := []string{"A", "B", "C"}
	require.Zero(t, s.g.Unheard(s.renew(time.Second, s.l), s.st, voters))
	require.Equal(t, 10*time.Second, s.g.Unheard(s.renew(10*time.Second, s.l), s.st, voters))
	require.Zero(t, s.g.Unheard(s.renew(11*time.Second, s.l, s.a), s.st, voters), "a majority is heard")
	require.Zero(t, s.g.Unheard(s.renew(20*time.Second), s.st, voters), "the log stands still")
}

func TestNarrow(t *testing.T) {
	s := newLeading(t)
	s.must(Declare{2, shard.Prefixes{"cart:", "job:"}})
	values := s.st.Shards[0].Values
	for _, prefixes := range []shard.Prefixes{nil, {"car"}, {"cart:a", "other:"}, {"cart:b", "cart:a"}} {
		require.Equal(t, Refused, s.st.Apply(s.st.Index+1, Narrow{3, prefixes}).Code, prefixes)
	}
	entry, err := Decode(Encode(Narrow{3, shard.Prefixes{"cart:a", "cart:b", "job:"}}))
	require.NoError(t, err)
	s.must(entry)
	require.Equal(t, []uint64{1, 1, 2}, s.st.Durable.Since)
	require.Equal(t, values, s.st.Shards[0].Values)
	require.Equal(t, Stale, s.st.Apply(s.st.Index+1, entry).Code)
}
