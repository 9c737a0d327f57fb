package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/shard/control"
)

// decidesAlone reports whether every entry comes into the log through this node alone: it leads
// the term of its State st, and no other node has a copy of the log. The State's lock is held.
func (n *Node) decidesAlone(st *control.State) bool {
	leads := st.Leader == n.id.Node && n.raft.State() == raft.Leader && n.raft.CurrentTerm() == st.Term
	return leads && len(n.servers()) == 1
}

// soleRenewEvery is how often the only member renews. Its session needs no renewals, but their writes show whether the disk works.
const soleRenewEvery = 20 * time.Second

// needsNoRenewal reports whether the only member can leave out the renewal that is due. A slow disk gets them all, to show when it has recovered.
func (a *agent) needsNoRenewal(now control.Mono) bool {
	return a.session != 0 && !a.suspended && a.n.io.SlowWrite() == 0 && now < a.renewed+control.Mono(soleRenewEvery)
}
