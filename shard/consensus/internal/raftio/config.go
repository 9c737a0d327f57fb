package raftio

import (
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// clusterTimeout is raft's timeout in a cluster: a new leader is elected within 1.5 s, well
	// before sessions of 3 s expire.
	clusterTimeout = 500 * time.Millisecond
	// commitTimeout is after how long without entries raft repeats the commit index, and entries that
	// did not arrive. Both usually happen long before: see heartbeats.
	commitTimeout = 500 * time.Millisecond

	// MaxBatch is how many entries share one write.
	MaxBatch = 512

	// retained is how many entries stay in the log below a snapshot, so that a node that was
	// down for some minutes needs no snapshot, and the one before can replace a damaged one.
	snapshotEvery = 2048
	retained      = 4096
)

func raftConfig(node string, log hclog.Logger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(node)
	c.HeartbeatTimeout, c.ElectionTimeout = clusterTimeout, clusterTimeout
	c.LeaderLeaseTimeout = clusterTimeout // no rule rests on this lease: sessions go through the log
	c.MaxAppendEntries = MaxBatch
	c.CommitTimeout = commitTimeout
	c.SnapshotThreshold, c.TrailingLogs = snapshotEvery, retained
	c.SnapshotInterval = 30 * time.Second
	c.ShutdownOnRemove = false // consensus.Node.Run ends a removed node
	c.Logger = log
	return c
}
