package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// Operator has what people see and do in a cluster, on any node. The overview is this node's
// State. Actions are decided on the newest agreed state (upToDate), and their entries name what
// they were decided on, so they have no effect if that has changed. Refusals are
// *control.Refusal.
type Operator struct{ n *Node }

// Operator returns the operator's view of this node.
func (n *Node) Operator() Operator { return Operator{n} }

// Overview returns the cluster as this node sees it.
func (p Operator) Overview() control.Overview {
	n := p.n
	var o control.Overview
	n.fsm.view(func(st *control.State) { o = st.Overview() })
	o.Node = n.id.Node
	o.Losses = n.losses.get()
	if o.Cluster == "" {
		o.Cluster = n.id.Cluster
	}
	select {
	case <-n.started:
	default:
		o.Why = cmp.Or(n.Waiting(), "this node has not joined yet")
		return o
	}
	o.Leader, o.Term = n.leaderID(), n.raft.CurrentTerm()
	if o.Leader == "" {
		o.Why = n.whyNoLeader()
	}
	now := time.Now()
	votes := n.voterIDs()
	for i := range o.Nodes {
		m := &o.Nodes[i]
		m.Votes = slices.Contains(votes, m.ID)
		m.Release = n.releaseOf(m.ID, m.Member).version
		m.Zone, _ = n.zoneOf(m.ID)
		m.Heard = n.renewals.since(m.Session, now)
	}
	return o
}

// upToDate returns the Overview with everything that was agreed on before the call, through any
// node: an entry without effect has gone through the log since.
//
//	1 n3 is removed, through n1. 2 n2, which lags, is asked to remove n3: by its own State n3 is
//	  a member. 3 It would report that it removed n3, or ended a drain of n3, and had done
//	  neither.
func (p Operator) upToDate(ctx context.Context) (control.Overview, error) {
	for {
		_, err := p.n.Propose(ctx, control.Assign{})
		switch {
		case err == nil:
			return p.Overview(), nil
		case errors.Is(err, ErrUnknown) && ctx.Err() == nil: // it can be repeated
		case errors.Is(err, ErrUnknown):
			return control.Overview{}, fmt.Errorf("%w: nothing was done, because the nodes did not agree in time: %v", ErrNoLeader, err)
		default:
			return control.Overview{}, err
		}
	}
}

// voterIDs returns the voters by the newest configuration that this node knows.
func (n *Node) voterIDs() []string {
	var ids []string
	for _, s := range n.servers() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	slices.Sort(ids)
	return ids
}

func refusef(format string, args ...any) error {
	return &control.Refusal{Text: fmt.Sprintf(format, args...)}
}

// find returns the status of a node.
func find(o *control.Overview, node string) (*control.NodeStatus, error) {
	i := slices.IndexFunc(o.Nodes, func(m control.NodeStatus) bool { return m.ID == node })
	if i < 0 {
		return nil, refusef("there is no node %s: `leasectl nodes` lists them", node)
	}
	return &o.Nodes[i], nil
}

// planLimit is how long the nodes may take to agree that a move begins.
const planLimit = 10 * time.Second

// Move moves a shard to a node as planned. It returns at the end of the move, which can take minutes if the shard has many values.
func (p Operator) Move(ctx context.Context, id shard.ID, node string) error {
	n := p.n
	planning, cancel := context.WithTimeout(ctx, planLimit)
	defer cancel()
	o, err := p.upToDate(planning)
	if err != nil {
		return err
	}
	to, err := find(&o, node)
	switch {
	case err != nil:
		return err
	case int(id) >= len(o.Shards):
		return refusef("there is no shard %d: they are numbered from 0 to %d", id, len(o.Shards)-1)
	}
	s := o.Shards[id]
	switch {
	case s.Owner == node:
		return refusef("%[2]s already owns shard %[1]d", id, node)
	case s.Owner == "":
		return refusef("shard %d has no owner at present: wait until the leader assigns one", id)
	case s.To != "":
		return refusef("shard %d is moving to %s: wait until that has ended", id, s.To)
	case to.Session == 0:
		return refusef("%s has no session, so it cannot own a shard: start it first", node)
	case to.Draining:
		return refusef("%s is drained, and would give the shard away at once: `leasectl drain %s --undo` first", node, node)
	case to.Removed:
		return refusef("%s was removed from the cluster: name another node", node)
	}
	var from shard.Session
	n.fsm.view(func(st *control.State) { from = st.Shards[id].Session })
	plan := control.Plan{From: from, Moves: []control.Assignment{{Shard: id, Epoch: s.Epoch, To: to.Session}}}
	r, err := n.proposeForOperator(planning, plan)
	if err == nil && len(r.Items) == 1 {
		r.Code = r.Items[0]
	}
	switch {
	case err != nil:
		return err
	case r.Code != control.OK:
		return refusef("shard %d has moved, or %s has lost its session: check `leasectl shards`, and try again", id, node)
	}
	return n.waitForMove(ctx, id, s.Epoch, node)
}

// waitForMove waits for the end of a planned move.
func (n *Node) waitForMove(ctx context.Context, id shard.ID, was shard.Epoch, node string) error {
	for {
		changed := n.fsm.nextChange()
		var owner string
		over := false
		n.fsm.view(func(st *control.State) {
			s := &st.Shards[id]
			owner, over = st.Sessions[s.Session].Node, s.Epoch != was
		})
		switch {
		case over && owner == node:
			return nil
		case over:
			return refusef("shard %d stays with %s: %s did not take it in time; see the log of both nodes", id, owner, node)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("shard %d is still moving: `leasectl shards --cluster` shows when it has arrived", id)
		}
	}
}

// Drain starts or ends the drain of a node. It returns when that is agreed on; the shards move
// after that.
func (p Operator) Drain(ctx context.Context, node string, on bool) error {
	n := p.n
	o, err := p.upToDate(ctx)
	if err != nil {
		return err
	}
	m, err := find(&o, node)
	if err != nil {
		return err
	}
	others := slices.ContainsFunc(o.Nodes, func(m control.NodeStatus) bool {
		return m.ID != node && m.Session != 0 && !m.Draining && !m.Removed
	})
	switch {
	case m.Removed:
		return refusef("%s was removed, and disappears when its session expires", node)
	case m.Draining == on:
		return nil
	case on && !others:
		return refusef("no other node can take the shards of %s: start one, or end the drain of one (`leasectl drain NODE --undo`)", node)
	}
	r, err := n.proposeForOperator(ctx, control.Drain{Node: node, On: on})
	if err == nil && r.Code != control.OK {
		err = refusef("%s was removed at the same time", node)
	}
	return err
}

// SetTTL changes the length of sessions. Each keeps what it was granted with, so the new length
// counts from a node's next session on, which is at its next start.
func (p Operator) SetTTL(ctx context.Context, ttl time.Duration) error {
	for {
		o, err := p.upToDate(ctx)
		if err != nil || o.Settings.TTL == ttl {
			return err
		}
		set := o.Settings
		set.TTL = ttl
		set.Changes++
		if err := set.Check(); err != nil {
			return refusef("%v", err)
		}
		r, err := p.n.proposeForOperator(ctx, control.Set{Settings: set})
		if err != nil || r.Code == control.OK {
			return err
		} // another setting has changed; try again
	}
}

// Forget removes a node for good. It returns when that is agreed on and the node may be stopped, with a description of the
// remaining cluster; the node disappears when its session expires.
func (p Operator) Forget(ctx context.Context, node string) (left string, err error) {
	n := p.n
	o, err := p.upToDate(ctx)
	if err != nil {
		return "", err
	}
	m, err := find(&o, node)
	if err != nil {
		return "", err
	}
	left = p.describeRest(&o, node)
	if m.Removed {
		return left, n.awaitVoteHandover(ctx, node) // it has not disappeared yet
	}
	if m.Shards > 0 && n.isAlive(m) {
		return "", refusef("%s is running and owns %d shards: `leasectl drain %s` first, wait until it owns none, and stop it", node, m.Shards, node)
	}
	if err := n.checkQuorum(&o, node); err != nil {
		return "", err
	}
	r, err := n.proposeForOperator(ctx, control.RemoveMember{Node: node})
	switch {
	case err != nil:
		return "", err
	case r.Code == control.NotFound:
		return "", refusef("%s was removed at the same time", node)
	case r.Code != control.OK:
		return "", refusef("%s cannot be removed", node)
	}
	return left, n.awaitVoteHandover(ctx, node)
}

// describeRest says what a cluster can lose that has one node less. At most five nodes vote,
// and always an odd number (nextVoterChange).
func (p Operator) describeRest(o *control.Overview, node string) string {
	var stay, zones []string
	for _, m := range o.Nodes {
		if m.ID != node && !m.Removed {
			stay, zones = append(stay, m.ID), append(zones, m.Zone)
		}
	}
	switch votes := cmp.Or(votersInZones(zones), min(len(stay)-1|1, maxVoters)); {
	case len(stay) == 1:
		return stay[0] + " is the only node left: nothing is served while it is down"
	case votes == 1:
		return fmt.Sprintf("%s are left, and only one of them votes: nothing is served while that one is down, until a third node has joined", strings.Join(stay, " and "))
	default:
		return fmt.Sprintf("%d nodes are left, of which %d may fail at a time", len(stay), votes/2)
	}
}

// isAlive reports whether a node has renewed its session in time, as far as this one knows.
func (n *Node) isAlive(m *control.NodeStatus) bool {
	return m.ID == n.id.Node || m.Session != 0 && m.Heard >= 0 && m.Heard <= m.TTL
}

// checkQuorum refuses a removal that would leave the voters without a majority:
//
//	1 n1, n2, n3 vote, n3 is dead. 2 If n2 is removed, n1 and n3 vote, and both are needed. 3
//	  Nothing can be agreed on, not even that n2 returns.
func (n *Node) checkQuorum(o *control.Overview, node string) error {
	votes := n.voterIDs()
	if !slices.Contains(votes, node) {
		return nil
	}
	left := slices.DeleteFunc(slices.Clone(votes), func(id string) bool { return id == node })
	if len(left) == 0 {
		if slices.ContainsFunc(o.Nodes, func(m control.NodeStatus) bool { return m.ID != node && !m.Removed && n.isAlive(&m) }) {
			return nil // see awaitVoteHandover
		}
		return refusef("%s is the only voter, and no other node runs that could take its vote: start one first", node)
	}
	var dead []string
	for _, id := range left {
		if m, err := find(o, id); err != nil || !n.isAlive(m) {
			dead = append(dead, id)
		}
	}
	if len(left)-len(dead) > len(left)/2 {
		return nil
	}
	return refusef("without %s only %d of %d voters can be reached, which is no majority: start %s first, or remove it instead",
		node, len(left)-len(dead), len(left), strings.Join(dead, " or "))
}

// proposeForOperator proposes an entry. If the result is unknown, the error says what an
// operator can do.
func (n *Node) proposeForOperator(ctx context.Context, e control.Entry) (control.Result, error) {
	r, err := n.Propose(ctx, e)
	if errors.Is(err, ErrUnknown) {
		err = fmt.Errorf("%w: check `leasectl nodes`, and try again; retrying is safe", err)
	}
	return r, err
}
