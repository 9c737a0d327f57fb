package raftio

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// stuckFSM applies nothing until it is released.
type stuckFSM struct {
	raft.MockFSM
	released chan struct{}
}

func (f *stuckFSM) Apply(*raft.Log) any {
	<-f.released
	return nil
}

func TestAwaitEndsWithTheNode(t *testing.T) {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "n1", io.Discard
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = 10*time.Millisecond, 10*time.Millisecond, 10*time.Millisecond
	store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	addr, transport := raft.NewInmemTransport("")
	require.NoError(t, raft.BootstrapCluster(config, store, store, snapshots, transport, onlyVoter("n1", addr)))
	fsm := &stuckFSM{released: make(chan struct{})}
	r, err := raft.NewRaft(config, fsm, store, store, snapshots, transport)
	require.NoError(t, err)
	require.True(t, <-r.LeaderCh())

	ended := make(chan struct{})
	require.NoError(t, Await(r.Barrier(0), ended))
	require.Error(t, Await(r.LeadershipTransfer(), ended), "there is no other voter")
	unanswered := []raft.Future{r.Apply(nil, 0), r.AddNonvoter("n2", "nowhere", 0, 0)}
	close(ended)
	for _, f := range unanswered {
		require.ErrorIs(t, Await(f, ended), raft.ErrRaftShutdown)
	}
	close(fsm.released)
	require.NoError(t, r.Shutdown().Error())
	require.ErrorIs(t, Await(r.Apply(nil, 0), ended), raft.ErrRaftShutdown)
}
