package consensus

import (
	"github.com/hashicorp/raft"
)

// transferLeadership asks raft to transfer the leadership to the given voter, or to the one
// with the longest log. It asks once in a term and reports whether it did, because a second
// request can leave raft with a transfer that never ends (hashicorp/raft#696):
//
//	1 The leader must first bring n2's log up to date. n2 cannot be reached, and the transfer
//	  times out. Its request stays in the queue for n2, which has room for one.
//	2 A second transfer waits for room in that queue.
//	3 The leader steps down: nothing empties the queue any more, and the second transfer waits
//	  for ever.
//	4 When this node leads again, it still refuses every entry, because a transfer is in
//	  progress.
//
// Each term starts with empty queues.
func (n *Node) transferLeadership(to ...raft.Server) (result raft.Future, asked bool) {
	if term := n.raft.CurrentTerm(); n.transferTerm.Swap(term) == term {
		return nil, false
	}
	if len(to) > 0 {
		return n.raft.LeadershipTransferToServer(to[0].ID, to[0].Address), true
	}
	return n.raft.LeadershipTransfer(), true
}
