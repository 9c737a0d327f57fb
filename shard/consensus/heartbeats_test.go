package consensus

import (
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/tick"
	"github.com/leasecache/leasecache/shard/control"
)

// pacedLeader leads in term 5. Its follower has acknowledged entry 8, and knows that 7 is committed.
type pacedLeader struct {
	*heartbeats
	commit, term atomic.Uint64
	resent       int
}

func (l *pacedLeader) CommitIndex() uint64 { return l.commit.Load() }
func (l *pacedLeader) CurrentTerm() uint64 { return l.term.Load() }

func newPacedLeader() *pacedLeader {
	l := new(pacedLeader)
	l.heartbeats = newHeartbeats(nil, func() { l.resent++ })
	l.commit.Store(7)
	l.term.Store(5)
	l.start(l)
	l.entry(8, true, nil)
	return l
}

func (l *pacedLeader) entry(index uint64, accepted bool, err error) {
	req := raft.AppendEntriesRequest{Term: 5, PrevLogEntry: index - 1, PrevLogTerm: 5, LeaderCommitIndex: 7, Entries: []*raft.Log{{Index: index, Term: 5}}}
	_ = l.send("n2", &req, func(*raft.AppendEntriesRequest) (bool, error) { return accepted, err })
}

func TestHeartbeats(t *testing.T) {
	const soon = 10 * time.Millisecond
	for _, c := range []struct {
		name   string
		event  func(*pacedLeader) // soon after the heartbeat began to wait
		after  time.Duration
		commit uint64
		resent int
	}{
		{"nothing new", func(*pacedLeader) {}, heartbeatEvery, 0, 0},
		{"commit", func(l *pacedLeader) { l.commit.Store(8); l.committed() }, soon, 8, 0},
		{"commit beyond the follower", func(l *pacedLeader) { l.commit.Store(9); l.committed() }, soon, 8, 0},
		{"acknowledgement after the commit", func(l *pacedLeader) { l.commit.Store(9); l.entry(9, true, nil) }, soon, 9, 0},
		{"commit of another leader", func(l *pacedLeader) { l.term.Store(6); l.commit.Store(8); l.committed() }, heartbeatEvery, 0, 0},
		{"rejected entry", func(l *pacedLeader) { l.entry(9, false, nil); l.commit.Store(9); l.committed() }, soon, 0, 0},
		{"lost entry", func(l *pacedLeader) { l.entry(9, true, io.EOF); l.commit.Store(9); l.committed() }, soon, 8, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l, begin := newPacedLeader(), time.Now()
				time.AfterFunc(soon, func() { c.event(l) })
				var got raft.AppendEntriesRequest
				req := raft.AppendEntriesRequest{Term: 5}
				require.NoError(t, l.send("n2", &req, func(r *raft.AppendEntriesRequest) (bool, error) { got = *r; return true, nil }))
				require.Equal(t, c.after, time.Since(begin))
				require.Equal(t, c.commit, got.LeaderCommitIndex)
				require.Equal(t, c.commit, got.PrevLogEntry)
				require.Equal(t, c.resent, l.resent)
				require.Equal(t, raft.AppendEntriesRequest{Term: 5}, req, "raft uses it again")
			})
		})
	}
}

// An idle cluster writes one entry for all renewals. Followers get few messages, and still learn of each commit soon.
func TestIdleCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		leader, followers := leaderOf(t, o.three())
		var every time.Duration
		leader.View(func(st *control.State) { every = st.Settings.RenewEvery() })
		time.Sleep(4*every + tick.Next(every) + 101*time.Millisecond)
		const periods = 10
		first, contacts := leader.raft.LastIndex(), make(map[time.Time]bool)
		for range periods {
			require.Equal(t, leader.raft.LastIndex(), followers[0].raft.CommitIndex())
			for end := time.Now().Add(every); time.Now().Before(end); time.Sleep(min(5*time.Millisecond, time.Until(end))) {
				contacts[followers[0].raft.LastContact()] = true
			}
		}
		require.EqualValues(t, periods, leader.raft.LastIndex()-first)
		require.LessOrEqual(t, len(contacts), periods*int(2+every/heartbeatEvery)+1)
	})
}
