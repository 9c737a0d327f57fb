package raftio

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// scriptedNode is raft with its guards. It never starts an election, and the test sends it a leader's requests.
type scriptedNode struct {
	*raft.Raft
	t      *testing.T
	log    *raft.InmemStore
	addr   raft.ServerAddress
	leader orderedTransport
}

type emptyFSM struct{}

func (emptyFSM) Apply(*raft.Log) any                 { return nil }
func (emptyFSM) Snapshot() (raft.FSMSnapshot, error) { return Snapshot("state"), nil }
func (emptyFSM) Restore(r io.ReadCloser) error       { return r.Close() }

func newScriptedNode(t *testing.T) *scriptedNode {
	listen := func() orderedTransport {
		tcp, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Minute, io.Discard)
		require.NoError(t, err)
		t.Cleanup(func() { tcp.CloseStreams(); _ = tcp.Close() })
		return orderedTransport{NetworkTransport: tcp, requests: make(chan raft.RPC)}
	}
	trans := listen()
	n := &scriptedNode{t: t, log: raft.NewInmemStore(), addr: trans.LocalAddr(), leader: listen()}
	files, err := raft.NewFileSnapshotStore(t.TempDir(), 2, io.Discard)
	require.NoError(t, err)
	guarded := &guardedLog{LogStore: n.log, writes: new(diskWrites)}
	n.Raft, err = raft.NewRaft(raftConfig("n2", hclog.NewNullLogger()), emptyFSM{}, guarded, raft.NewInmemStore(), &guardedSnaps{SnapshotStore: files, log: n.log}, trans)
	require.NoError(t, err)
	guarded.raft.Store(n.Raft)
	go trans.deliver(n.Raft, t.Context().Done())
	t.Cleanup(func() { require.NoError(t, n.Shutdown().Error()) })
	return n
}

var leaderHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n1"), Addr: []byte("n1")}

// accepts sends the entries of a term that follow the entry prev, up to last.
func (n *scriptedNode) accepts(term, prev, prevTerm, last, commit uint64) bool {
	req := raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: term, PrevLogEntry: prev, PrevLogTerm: prevTerm, LeaderCommitIndex: commit}
	for i := prev + 1; i <= last; i++ {
		req.Entries = append(req.Entries, &raft.Log{Index: i, Term: term})
	}
	var resp raft.AppendEntriesResponse
	require.NoError(n.t, n.leader.NetworkTransport.AppendEntries("n2", n.addr, &req, &resp))
	return resp.Success
}

func (n *scriptedNode) install(index, term uint64) {
	req := raft.InstallSnapshotRequest{RPCHeader: leaderHeader, SnapshotVersion: 1, Term: term, LastLogIndex: index, LastLogTerm: term,
		Configuration: raft.EncodeConfiguration(raft.Configuration{})}
	var resp raft.InstallSnapshotResponse
	require.NoError(n.t, n.leader.InstallSnapshot("n2", n.addr, &req, &resp, io.MultiReader()))
	require.True(n.t, resp.Success)
}

// terms returns those of the entries in the log.
func (n *scriptedNode) terms() map[uint64]uint64 {
	terms := make(map[uint64]uint64)
	for i := range uint64(20) {
		if l := new(raft.Log); n.log.GetLog(i, l) == nil {
			terms[i] = l.Term
		}
	}
	return terms
}

func TestFollowerCatchesUpAfterASnapshot(t *testing.T) {
	t.Run("entries after the snapshot were not agreed on", func(t *testing.T) {
		n := newScriptedNode(t)
		n.install(10, 4)
		require.True(t, n.accepts(4, 10, 4, 13, 10))
		require.True(t, n.accepts(5, 10, 4, 11, 11))
		require.Equal(t, map[uint64]uint64{11: 5}, n.terms())
		require.EqualValues(t, 11, n.AppliedIndex())
	})
	t.Run("the log was longer than the snapshot that replaced it", func(t *testing.T) {
		n := newScriptedNode(t)
		require.True(t, n.accepts(4, 0, 0, 13, 2))
		n.install(10, 5)
		require.True(t, n.accepts(5, 10, 5, 10, 12))
		require.EqualValues(t, 10, n.AppliedIndex(), "entries of term 4 were applied")
		require.True(t, n.accepts(5, 10, 5, 12, 12))
		require.Equal(t, map[uint64]uint64{11: 5, 12: 5}, n.terms())
		require.EqualValues(t, 12, n.AppliedIndex())
	})
	t.Run("the leader has missed acknowledgements", func(t *testing.T) {
		n := newScriptedNode(t)
		n.install(10, 4)
		require.True(t, n.accepts(4, 10, 4, 11, 10))
		n.install(8, 4)
		require.EqualValues(t, 10, n.AppliedIndex(), "the older snapshot was installed")
		require.True(t, n.accepts(4, 8, 4, 9, 9))
		require.True(t, n.accepts(4, 9, 4, 12, 12))
		require.Equal(t, map[uint64]uint64{11: 4, 12: 4}, n.terms())
	})
	t.Run("entries that are not applied are still compared", func(t *testing.T) {
		n := newScriptedNode(t)
		n.install(10, 4)
		require.True(t, n.accepts(4, 10, 4, 13, 10))
		require.False(t, n.accepts(5, 11, 5, 12, 12))
		require.False(t, n.accepts(3, 9, 3, 12, 12), "a deposed leader")
		require.Equal(t, map[uint64]uint64{11: 4, 12: 4, 13: 4}, n.terms())
	})
}

// Raft finds these interfaces by type assertions, and silently works without them.
func TestGuardsAreInPlace(t *testing.T) {
	var trans raft.Transport = orderedTransport{NetworkTransport: &raft.NetworkTransport{}}
	_, ok := trans.(raft.WithPreVote)
	require.True(t, ok, "without pre-votes a node that was cut off would depose the leader when it returns")
	require.True(t, raft.MonotonicLogStore(&guardedLog{}).IsMonotonic())
	_, ok = trans.(raft.WithClose)
	require.True(t, ok)
}
