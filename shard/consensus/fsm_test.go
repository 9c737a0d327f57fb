package consensus

import (
	"bytes"
	"context"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

func made(shards int) control.Init {
	e := control.Init{Cluster: "c1", Incarnation: 1, Settings: control.DefaultSettings()}
	for range shards {
		e.Shards = append(e.Shards, control.InitialShard{Epoch: 1})
	}
	return e
}

func entry(index uint64, e control.Entry) *raft.Log {
	return &raft.Log{Index: index, Data: control.Encode(e)}
}

func TestFSMAppliesEntries(t *testing.T) {
	applied := 0
	f := newFSM(func() { applied++ }, func(err error) { t.Error(err) })
	require.Equal(t, control.Result{}, f.Apply(entry(2, made(4))))
	require.Equal(t, control.Result{}, f.Apply(entry(3, control.PutMember{Node: "n1", Birth: "b"})))
	require.Equal(t, 2, applied)
	require.NoError(t, f.waitFor(t.Context(), 3))

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, f.waitFor(ctx, 4), context.DeadlineExceeded)

	waited := make(chan error, 1)
	go func() { waited <- f.waitFor(t.Context(), 4) }()
	f.Apply(entry(4, control.Term{Term: 1, Node: "n1"}))
	require.NoError(t, <-waited)
}

func TestSnapshotAndRestore(t *testing.T) {
	f := newFSM(func() {}, func(err error) { t.Error(err) })
	f.Apply(entry(2, made(4)))
	snap, err := f.Snapshot()
	require.NoError(t, err)
	f.Apply(entry(3, control.Term{Term: 1, Node: "n1"})) // after the snapshot

	store := raft.NewInmemSnapshotStore()
	sink, err := store.Create(1, 2, 1, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	require.NoError(t, snap.Persist(sink))
	_, content, err := store.Open(sink.ID())
	require.NoError(t, err)

	g := newFSM(func() {}, func(err error) { t.Error(err) })
	g.Apply(entry(2, made(9)))
	require.NoError(t, g.Restore(content))
	g.view(func(st *control.State) {
		require.NoError(t, st.Check())
		require.Len(t, st.Shards, 4)
		require.EqualValues(t, 2, st.Index)
		require.Zero(t, st.Term)
	})
	require.Error(t, g.Restore(io.NopCloser(bytes.NewReader([]byte("nonsense")))))
}

// Nothing after an unknown entry takes effect, and no snapshot includes it.
func TestAnUnknownEntryEndsTheNode(t *testing.T) {
	var died []error
	f := newFSM(func() {}, func(err error) { died = append(died, err) })
	f.Apply(entry(2, made(4)))
	f.Apply(&raft.Log{Index: 3, Data: []byte{0xff, 0xff, 0xff}})
	require.Len(t, died, 1)
	f.Apply(entry(4, control.Term{Term: 1, Node: "n1"}))
	f.view(func(st *control.State) { require.EqualValues(t, 2, st.Index) })
	require.Error(t, f.waitFor(t.Context(), 4))
	_, err := f.Snapshot()
	require.ErrorIs(t, err, died[0])
}

// The agent looks at the shards that an entry has changed, and at all of them when that is not known.
func TestChangedShards(t *testing.T) {
	f := newFSM(func() {}, func(err error) { t.Error(err) })
	index := uint64(1)
	log := func(e control.Entry) {
		index++
		require.Equal(t, control.OK, f.Apply(entry(index, e)).(control.Result).Code)
	}
	log(made(10))
	log(control.PutMember{Node: "n1", Birth: "b"})
	log(control.Register{Node: "n1", Birth: "b", Life: 1, Count: 1})
	session := shard.Session(index)
	require.True(t, f.takeChanges().all, "members and sessions")
	require.Equal(t, changedShards{}, f.takeChanges())
	log(control.Assign{Owners: []control.Assignment{{Shard: 3, Epoch: 1, To: session}, {Shard: 7, Epoch: 1, To: session}}})
	log(control.Renew{Renewals: []control.Renewal{{Session: session, Seq: 1}}})
	log(control.Raise{Shard: 7, From: 2, AtLeast: 5, Session: session})
	require.Equal(t, changedShards{ids: []shard.ID{3, 7, 7}}, f.takeChanges())
	for epoch := shard.Epoch(5); epoch < 12; epoch++ {
		log(control.Raise{Shard: 7, From: epoch, Session: session})
	}
	require.Equal(t, changedShards{all: true}, f.takeChanges(), "the list would be longer than that of all")
	log(control.Raise{Shard: 3, From: 2, Session: session})
	snapshot, err := f.Snapshot()
	require.NoError(t, err)
	require.NoError(t, f.Restore(io.NopCloser(bytes.NewReader(snapshot.(raftio.Snapshot)))))
	require.True(t, f.takeChanges().all)
}
