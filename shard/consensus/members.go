package consensus

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/tick"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

const (
	membersEvery = 250 * time.Millisecond
	// maxLag is how many entries a healthy node may be behind.
	maxLag = 256
	// maxSilence is the longest silence of a healthy node: three renewals.
	maxSilence = 1500 * time.Millisecond
)

// memberHealth has what the leader hears from other nodes.
type memberHealth struct {
	mu sync.Mutex
	of map[string]report
}

type report struct {
	since, last time.Time
	heard       bool // false: only the start of this node's term
}

// heard records a message from a node that has applied the log up to an index.
func (r *memberHealth) heard(node string, applied, committed uint64) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.of == nil {
		r.of = make(map[string]report)
	}
	was := r.of[node]
	if !was.heard || now.Sub(was.last) > maxSilence || applied+maxLag < committed {
		was.since = now
	}
	was.last, was.heard = now, true
	r.of[node] = was
}

// reset drops the reports of an earlier term as leader, and counts silence from now.
func (r *memberHealth) reset(c raft.Configuration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.of = make(map[string]report)
	for _, s := range c.Servers {
		r.of[string(s.ID)] = report{since: time.Now(), last: time.Now()}
	}
}

func (r *memberHealth) status(s raft.Server, stable time.Duration) memberStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, of := time.Now(), r.of[string(s.ID)]
	out := memberStatus{node: string(s.ID), voter: s.Suffrage == raft.Voter, silent: now.Sub(of.last)}
	if well := now.Sub(of.since); of.heard && out.silent <= maxSilence && well >= stable {
		out.well = well
	}
	return out
}

// manageServers makes raft's configuration follow the State while this node leads: members get
// the log at their newest address, and some of them vote.
func (n *Node) manageServers() {
	leads := uint64(0)
	for {
		select {
		case <-time.After(tick.Next(membersEvery)):
		case <-n.membersWake:
		case <-n.ended:
			return
		}
		n.fsm.view(func(st *control.State) { n.renewals.update(st, time.Now()) })
		leads = n.updateServers(leads)
	}
}

// updateServers makes at most one change. It names the configuration on which the change was
// decided, so that a concurrent change is not undone. It returns the term in which this node
// leads.
func (n *Node) updateServers(before uint64) uint64 {
	f := n.raft.GetConfiguration()
	term := n.raft.CurrentTerm()
	if f.Error() != nil || !n.leads() {
		return 0
	}
	c, at := f.Configuration(), f.Index()
	if term != before {
		n.health.reset(c)
	}
	ours := false
	members, leaving := make(map[string]string), make(map[string]bool)
	n.fsm.view(func(st *control.State) {
		// Otherwise this State's members may be out of date.
		ours = st.Term == term && st.Leader == n.id.Node
		for id, m := range st.Members {
			members[id], leaving[id] = m.Peer, m.Removed
		}
	})
	if !ours || len(members) == 0 {
		return term
	}
	if change := n.nextChange(c, at, members, leaving); change != nil {
		if err := raftio.Await(change(), n.ended); err != nil {
			n.cfg.Logger.Warn("cannot change raft's configuration; retrying", "error", err)
		} else {
			wake(n.membersWake)
		}
	}
	return term
}

func (n *Node) nextChange(c raft.Configuration, at uint64, members map[string]string, leaving map[string]bool) func() raft.IndexFuture {
	there := make(map[string]bool)
	var all []memberStatus
	_, stays := members[n.id.Node]
	stable := n.cfg.stableFor
	if !stays { // the cluster would end with this node
		stable = 0
	}
	for _, s := range c.Servers {
		id := string(s.ID)
		there[id] = true
		hostport, member := members[id]
		switch {
		case !member && id == n.id.Node && voters(c) == 1:
			continue // another node must vote before this one can be removed; see nextVoterChange
		case !member:
			return n.removeServer(s, at)
		case s.Address != raftio.Address(id, hostport):
			return n.addServer(id, hostport, s.Suffrage == raft.Voter, at)
		}
		if leaving[id] && s.Suffrage != raft.Voter {
			continue // it may end at any time; see removal
		}
		status := n.health.status(s, stable)
		zone, known := n.zoneOf(id)
		status.zone, status.unasked = zone, !known && n.cfg.Zone != ""
		all = append(all, status)
	}
	for id, hostport := range members {
		if !there[id] {
			n.cfg.Logger.Info("adding a node", "node", id, "addr", hostport)
			return n.addServer(id, hostport, false, at)
		}
	}
	v, ok := nextVoterChange(n.id.Node, all)
	if !ok {
		return nil
	}
	n.cfg.Logger.Info("changing the node's voter status", "node", v.node, "votes", v.vote)
	if v.vote {
		return n.addServer(v.node, members[v.node], true, at)
	}
	return func() raft.IndexFuture { return n.raft.DemoteVoter(raft.ServerID(v.node), at, 2*queueLimit) }
}

func (n *Node) addServer(id, hostport string, votes bool, at uint64) func() raft.IndexFuture {
	return func() raft.IndexFuture {
		if votes {
			return n.raft.AddVoter(raft.ServerID(id), raftio.Address(id, hostport), at, 2*queueLimit)
		}
		return n.raft.AddNonvoter(raft.ServerID(id), raftio.Address(id, hostport), at, 2*queueLimit)
	}
}

// removeServer removes a node from raft. A leader that was removed transfers the leadership,
// and the next leader removes it. If that fails, the leader removes itself, and an election
// follows. Nothing waits for the transfer, because raft does not reply after its shutdown.
func (n *Node) removeServer(s raft.Server, at uint64) func() raft.IndexFuture {
	if string(s.ID) == n.id.Node {
		if _, asked := n.transferLeadership(); asked {
			return nil
		}
	}
	n.cfg.Logger.Info("removing a node", "node", s.ID)
	return func() raft.IndexFuture { return n.raft.RemoveServer(s.ID, at, 2*queueLimit) }
}
