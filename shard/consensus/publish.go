package consensus

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/internal/tick"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

// self is this node as a member.
func (n *Node) self() control.PutMember {
	text := func(f func() string) string {
		if f == nil {
			return ""
		}
		return f()
	}
	return control.PutMember{
		Node: n.id.Node, Birth: n.id.Birth, Peer: n.advertisedAddr(), Client: text(n.cfg.ClientAddr), Admin: text(n.cfg.AdminAddr),
		Weight: n.weight(),
	}
}

// publish creates the cluster if this directory forms one, and then keeps this node's addresses
// and memory up to date in the State.
func (n *Node) publish() {
	ctx, cancel := n.untilEnded()
	defer cancel()
	compared, journalFails := false, false
	for {
		journalFails = n.watchJournal(journalFails)
		compared = compared || n.compareTTL()
		if n.phase() == forming {
			_, _ = n.Propose(ctx, n.firstEntry()) // it has no effect on an existing cluster
		}
		if err := n.publishSelf(ctx); err != nil {
			n.cfg.Logger.Warn("cannot publish this node's address; retrying", "error", err)
		}
		n.askReleases()
		_ = n.Operator().HoldRollout() // it notices the end also if nothing asks
		select {
		case <-time.After(tick.Next(membersEvery)):
		case <-ctx.Done():
			return
		}
	}
}

// compareTTL logs a warning if the given TTL is ignored. It returns false if the cluster's TTL
// is not known yet.
func (n *Node) compareTTL() bool {
	var ttl time.Duration
	n.fsm.view(func(st *control.State) { ttl = st.Settings.TTL })
	if given := n.cfg.SessionTTL; ttl != 0 && given != 0 && given != ttl {
		n.cfg.Logger.Warn("--session-ttl is only for a new cluster; using the cluster's TTL", "given", given, "ttl", ttl)
	}
	return ttl != 0
}

// publishSelf proposes this node's data if the State has something else.
func (n *Node) publishSelf(ctx context.Context) error {
	want, wasMember := n.self(), n.phase() == member // before the State is read, which changes first
	empty, there, same, removed := false, false, false, false
	n.fsm.view(func(st *control.State) {
		var m control.Member
		empty = st.Cluster == ""
		m, there = st.Members[want.Node]
		removed = st.WasRemoved(want.Node, want.Birth)
		same = m.Birth == want.Birth && m.Peer == want.Peer && m.Client == want.Client && m.Admin == want.Admin && m.Weight == want.Weight
	})
	switch {
	case removed, n.isRemoved(): // which ends the node, with the reason
		return nil
	case empty && !n.hasNewAddress(), !empty && !there && wasMember:
		return nil // the State lags behind, or this node was removed
	}
	if same {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	a, err := n.agreeOn(ctx, want)
	if err != nil {
		return err
	}
	if !a.Refused { // the entry is in the log
		if err := n.fsm.waitFor(ctx, a.Index); err != nil || a.Result.Code != control.Refused {
			return err
		}
		if err := n.endIfReplaced(); err != nil {
			return err
		}
	}
	// It was probably removed, and will learn it soon; see removal.
	return fmt.Errorf("the leader does not know %s as a member", want.Node)
}

// endIfReplaced ends the node if another data directory has its id. The State must have the entry
// that the cluster refused: an older one may have a former directory under this id.
func (n *Node) endIfReplaced() (err error) {
	n.fsm.view(func(st *control.State) {
		if m, there := st.Members[n.id.Node]; there && m.Birth != n.id.Birth && !st.WasRemoved(n.id.Node, n.id.Birth) {
			err = mismatchf("the cluster knows %s with another data directory: start this one on an empty directory under another --node-id, with --join", n.id.Node)
		}
	})
	if err != nil {
		n.end(err)
	}
	return err
}

// hasNewAddress reports whether raft's configuration has another address for this node. The
// leader cannot reach it there, so the State does not arrive.
func (n *Node) hasNewAddress() bool {
	return slices.ContainsFunc(n.servers(), func(s server) bool {
		return string(s.ID) == n.id.Node && s.Address != raftio.Address(n.id.Node, n.advertisedAddr())
	})
}
