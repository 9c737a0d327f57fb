package consensus

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard/control"
)

// A removed node learns that from its own State or, when they connect, from any member whose
// State has it (peer.Config.OnRemoved, locations.Removed). Only members of the same cluster and
// incarnation are trusted, and their report names this data directory by its birth. It stays
// true: see control.State.WasRemoved.
//
// The node then stops serving and forwarding at once, and releases its session. It ends only
// when it is no voter any more, and members do not report the removal to a node whose vote they
// may need:
//
//	1 n1 and n2 vote; n2 is removed, learns it from its State, and ends. 2 Both votes are needed
//	  to end the session of n2, and so to remove it from the voters: n1 can never do that. So n2
//	  votes until it is no voter.
//
//	1 n2 is removed, and gone from the State of n1, but still a voter. 2 n1 restarts: it needs
//	  the vote of n2 to lead. So n1 connects to n2 until n2 is no voter.
type removal struct {
	known    chan struct{} // closed when this node knows that it was removed
	voteless chan struct{} // closed when it also knows that its vote is not needed
}

func newRemoval() removal { return removal{make(chan struct{}), make(chan struct{})} }

func errRemoved(node string) error { return mismatchf(peer.RemovedText, node) }

// wasRemoved reports whether this node tells another one that it was removed.
func (n *Node) wasRemoved(node, birth string) bool {
	is, another := false, false
	n.fsm.view(func(st *control.State) {
		is = st.WasRemoved(node, birth)
		m, there := st.Members[node]
		another = there && m.Birth != birth // it joined after the removal was complete; see admit
	})
	return is && (another || !n.inRaft(node))
}

// inRaft reports whether raft's configuration has the node.
func (n *Node) inRaft(node string) bool {
	return slices.ContainsFunc(n.servers(), func(s server) bool { return string(s.ID) == node })
}

// markRemoved makes the agent stop serving. With voteless the node may end, too.
func (n *Node) markRemoved(voteless bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !isClosed(n.removal.known) {
		close(n.removal.known)
	}
	if voteless && !isClosed(n.removal.voteless) {
		close(n.removal.voteless)
	}
}

func (n *Node) isRemoved() bool { return isClosed(n.removal.known) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// waitForEnd returns why Run ends after the agent. It blocks while the vote of a removed node
// is needed.
func (n *Node) waitForEnd() error {
	n.mu.Lock()
	left := n.lastPhase == leftCluster
	n.mu.Unlock()
	if left || !n.isRemoved() {
		return errStopped
	}
	for n.isVoter() {
		select {
		case <-n.removal.voteless:
			return errRemoved(n.id.Node)
		case <-time.After(pollEvery):
		case <-n.stop:
			return errRemoved(n.id.Node)
		case <-n.ended:
			return errStopped // end was called with the cause
		}
	}
	return errRemoved(n.id.Node)
}

// isVoter reports whether this node votes, by the newest configuration that it knows.
func (n *Node) isVoter() bool {
	for _, s := range n.servers() {
		if string(s.ID) == n.id.Node {
			return s.Suffrage == raft.Voter
		}
	}
	return false
}

// markSuperseded ends a node whose cluster was recovered without it. Its vote must not count
// any more:
//
//	1 n1 and n2 cannot be reached; n3 continues alone (leasectl recover). 2 n1 and n2 return,
//	  and are a majority of the old cluster: they would elect a leader and serve the shards that
//	  n3 serves.
//
// The directory records that, because n3 may be down at the next start.
func (n *Node) markSuperseded() {
	n.endIn(superseded, errSuperseded(&n.id))
}

func errSuperseded(id *identity) error {
	return mismatchf(peer.SupersededText, id.Cluster, id.Node, id.Node)
}

// endIn ends a node for a reason that the next start must know.
func (n *Node) endIn(p phase, cause error) {
	n.mu.Lock()
	n.lastPhase = p
	n.mu.Unlock()
	n.end(cause)
}

// saveLastPhase runs when no other goroutine writes the identity any more.
func (n *Node) saveLastPhase() {
	n.mu.Lock()
	last := n.lastPhase
	n.mu.Unlock()
	if last == "" {
		return
	}
	n.id.Phase = last
	if err := n.id.save(n.cfg.Dir); err != nil {
		n.cfg.Logger.Error("cannot record why this node ended; delete the data directory before the next start", "error", err)
	}
}
