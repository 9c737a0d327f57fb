package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
)

// A node that cannot write its vote casts none, and the others continue. It continues with free space.
func TestAVoteWaitsForTheDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var disk failingDisk
		nodes := o.threeWith(func(c *Config) {
			if c.NodeID == "n3" {
				c.voteStore = func(s raft.StableStore) raft.StableStore { return votesOnDisk{s, &disk} }
			}
		})
		lost, others := nodes[2], nodes[:2]
		if lost.leaderID() == lost.ID() {
			require.NoError(t, lost.raft.LeadershipTransfer().Error())
			o.eventually("another leads", 5*time.Second, func() bool { return lost.leaderID() != "" && lost.leaderID() != lost.ID() })
		}
		disk.full()
		// All nodes record the new term.
		leader, next := others[0], others[1]
		if leader.leaderID() != leader.ID() {
			leader, next = next, leader
		}
		require.NoError(t, leader.raft.LeadershipTransferToServer(raft.ServerID(next.ID()), raftio.Address(next.ID(), next.advertisedAddr())).Error())
		o.eventually("its disk fails", 5*time.Second, func() bool { return lost.io.DiskError() != nil })
		term := lost.raft.CurrentTerm()
		o.eventually("the others serve all", 20*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by["n3"] == 0
		})
		require.Equal(t, term, lost.raft.CurrentTerm())
		require.Greater(t, others[0].raft.CurrentTerm(), term)

		disk.repair()
		o.eventually("all serve", 20*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by["n3"] > 0
		})
	})
}
