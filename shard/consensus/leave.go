package consensus

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

// leaveLimit is how long a clean stop waits until this node is no voter any more.
const leaveLimit = 3 * time.Second

// leave removes this node from its cluster at a clean stop, when its session is over. If its
// directory does not survive the restart, its vote would count against the others:
//
//	1 n1, n2 and n3 vote. 2 n3 is replaced on an empty directory, and then n2. 3 n1 is the only
//	  voter left of three.
//
// The last node that runs stays a member.
func (n *Node) leave() {
	others := false
	n.fsm.view(func(st *control.State) {
		for id, m := range st.Members {
			others = others || id != n.id.Node && m.Session != 0
		}
	})
	if !others {
		return
	}
	ctx, cancel := n.untilEnded()
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, leaveLimit)
	defer cancel()
	_, err := n.Propose(ctx, control.RemoveMember{Node: n.id.Node})
	for err == nil && n.isVoter() && !isClosed(n.removal.voteless) {
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		n.cfg.Logger.Warn("cannot leave the cluster in time; `leasectl nodes` shows whether this node must be removed", "node", n.id.Node, "error", err)
		return
	}
	n.mu.Lock()
	n.lastPhase = leftCluster
	n.mu.Unlock()
}

// awaitVoteHandover waits while the other voters have no majority without a node that was removed. If it is the only one, it gives
// another node a vote, and then the leadership; that node removes it from raft. See nextChange.
func (n *Node) awaitVoteHandover(ctx context.Context, node string) error {
	for {
		if votes := n.voterIDs(); len(votes) > 2 || !slices.Contains(votes, node) || node == n.id.Node && isClosed(n.removal.voteless) {
			return nil
		}
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return fmt.Errorf("%s is removed, but has not handed over its vote yet: do not stop it, it ends by itself", node)
		}
	}
}

// clearLeft empties a directory whose node has left its cluster, so that it can join again. The
// identity is last: a log without it would be an error.
func clearLeft(dir string) error {
	data, err := os.ReadFile(filepath.Join(dir, identityName))
	var id identity
	if err != nil || json.Unmarshal(data, &id) != nil || id.Phase != leftCluster {
		return nil // readIdentity returns the error of a damaged file
	}
	for _, name := range []string{raftio.LogName, "snapshots", JournalDir, identityName} {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("data directory: %w", err)
		}
	}
	return nil
}
