package raftio

import (
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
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
