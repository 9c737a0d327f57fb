package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

var (
	// ErrUnknown means that an entry may have been agreed on, or may still be. Entries name
	// what they were decided on, so the caller can look at the State and propose again.
	ErrUnknown = errors.New("the result is unknown")
	// ErrNoLeader means that nothing can be agreed on now, and nothing was proposed.
	ErrNoLeader = errors.New("no leader")
)

const (
	requestLimit = 2 * time.Second // for one request to one node
	pollEvery    = 50 * time.Millisecond
)

// proposalReply is a leader's reply to a proposal. Without an Index it did nothing.
type proposalReply struct {
	Index   uint64
	Result  control.Result
	Leader  string `json:",omitempty"` // a node that may lead
	Unknown bool   `json:",omitempty"` // the entry may have been agreed on
	Refused bool   `json:",omitempty"` // by the leader; a retry is useless
	Why     string `json:",omitempty"`
}

// isFinal reports whether it is useless to ask other nodes.
func (a *proposalReply) isFinal() bool { return a.Index != 0 || a.Unknown || a.Refused }

// Propose proposes an entry and returns when this node has applied it. If the error wraps
// ErrUnknown, the entry may have been agreed on or may still be; after any other error it was
// not and will not be.
func (n *Node) Propose(ctx context.Context, e control.Entry) (control.Result, error) {
	select {
	case <-n.started:
	case <-n.ended:
		return control.Result{}, fmt.Errorf("%w: the node is stopping", ErrNoLeader)
	case <-ctx.Done():
		if isClosed(n.started) {
			return control.Result{}, fmt.Errorf("%w: %w", ErrNoLeader, context.Cause(ctx))
		}
		return control.Result{}, fmt.Errorf("%w: this node has not joined yet", ErrNoLeader)
	}
	a, err := n.agreeOn(ctx, e)
	if err != nil || a.Refused {
		return a.Result, err
	}
	if err := n.fsm.waitFor(ctx, a.Index); err != nil {
		return a.Result, fmt.Errorf("it was agreed on, but this node has not applied it yet: %w", err)
	}
	return a.Result, nil
}

// agreeOn is Propose, but does not wait until this node has applied the entry, which takes as long as it
// cannot write. The reply has no Index if the leader refused the entry.
func (n *Node) agreeOn(ctx context.Context, e control.Entry) (proposalReply, error) {
	data, err := encode(e)
	if err != nil {
		return proposalReply{}, err
	}
	for {
		a, err := n.tryAll(ctx, data)
		switch {
		case err != nil:
			return proposalReply{}, err
		case a.Unknown:
			return proposalReply{}, fmt.Errorf("%w: %s", ErrUnknown, a.Why)
		case a.Refused:
			a.Result = control.Result{Code: control.Refused}
			return a, nil
		case a.Index != 0:
			return a, nil
		}
		if n.io.DiskError() != nil && len(n.others()) == 0 {
			return proposalReply{}, fmt.Errorf("%w: %s", ErrNoLeader, a.Why)
		}
		select { // there is an election, or this node is cut off
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return proposalReply{}, fmt.Errorf("%w: %s", ErrNoLeader, a.Why)
		case <-n.ended:
			return proposalReply{}, fmt.Errorf("%w: the node is stopping", ErrNoLeader)
		}
	}
}

// encode checks that the entry can be decoded. Otherwise it would end every node that applies
// it.
func encode(e control.Entry) ([]byte, error) {
	data := control.Encode(e)
	if _, err := control.Decode(data); err != nil {
		return nil, fmt.Errorf("invalid entry %T: %w", e, err)
	}
	return data, nil
}

// tryAll proposes to the leader. If this node knows none, as after a restart at another
// address, it tries all other nodes, which may know the leader and forward the proposal.
func (n *Node) tryAll(ctx context.Context, data []byte) (proposalReply, error) {
	leader := n.leaderID()
	if leader == n.id.Node {
		got := make(chan proposalReply, 1)
		go func() { got <- n.propose(data) }()
		select {
		case a := <-got:
			if a.isFinal() {
				return a, nil
			}
			leader = ""
		case <-ctx.Done():
			return proposalReply{}, fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
		}
	}
	if leader != "" {
		return n.proposeVia(ctx, leader, notForwarded, data)
	}
	last := proposalReply{Why: n.whyNoLeader()}
	for _, other := range n.others() {
		a, err := n.proposeVia(ctx, other, notForwarded, data)
		if err != nil || a.isFinal() {
			return a, err
		}
	}
	return last, nil
}

// A proposal begins with a byte that shows whether it was forwarded. It is forwarded only once,
// so it cannot go in a circle.
const (
	notForwarded byte = 0
	forwarded    byte = 1
)

// proposeFor proposes for another node, here or at the leader. The sender may not know the
// leader's address if both restarted at other addresses.
func (n *Node) proposeFor(payload []byte) proposalReply {
	if len(payload) < 1 {
		return proposalReply{Why: "empty proposal"}
	}
	a := n.propose(payload[1:])
	if payload[0] != notForwarded || a.isFinal() || a.Leader == "" || a.Leader == n.id.Node {
		return a
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestLimit)
	defer cancel()
	reply, err := n.proposeVia(ctx, a.Leader, forwarded, payload[1:])
	if err != nil {
		return proposalReply{Unknown: true, Why: err.Error()}
	}
	return reply
}

// proposeVia proposes at another node.
func (n *Node) proposeVia(ctx context.Context, node string, hop byte, data []byte) (proposalReply, error) {
	deadline := time.Now().Add(requestLimit)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	got := make(chan proposalReply, 1)
	err := n.pool.Call(peer.Call{
		Node: node, Kind: peer.KindPropose, Deadline: deadline, Payload: [][]byte{{hop}, data},
		Done: func(reply []byte, sent bool, err error) {
			var a proposalReply
			if err == nil {
				err = json.Unmarshal(reply, &a)
			}
			if err != nil {
				a = proposalReply{Unknown: sent, Why: err.Error()}
			}
			got <- a
		},
	})
	if err != nil {
		return proposalReply{Why: err.Error()}, nil
	}
	select {
	case a := <-got:
		return a, nil
	case <-ctx.Done():
		return proposalReply{}, fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
	}
}

// propose proposes an entry to raft if this node leads.
func (n *Node) propose(data []byte) proposalReply {
	if !n.leads() {
		return proposalReply{Leader: n.leaderID(), Why: n.whyNoLeader()}
	}
	e, err := control.Decode(data)
	if err != nil { // maybe of another release: a leader must not propose what it cannot read
		return proposalReply{Refused: true, Why: err.Error()}
	}
	if n.addsMember(e) || n.leader.keeps(e) {
		return proposalReply{Refused: true}
	}
	return n.agree(data)
}

// addsMember reports whether an entry adds a node. Only admit may do that, after its checks:
//
//	1 n3 is stopped and removed. 2 It starts again, does not know that, and sends the leader its
//	  new address: without this rule n3 would be a member again.
func (n *Node) addsMember(e control.Entry) (is bool) {
	put, ok := e.(control.PutMember)
	if !ok {
		return false
	}
	n.fsm.view(func(st *control.State) {
		_, there := st.Members[put.Node]
		is = !there && len(st.Members) > 0
	})
	return is
}

// agree proposes encoded data to raft and waits for the result.
func (n *Node) agree(data []byte) proposalReply {
	f := n.raft.Apply(data, requestLimit)
	switch err := raftio.Await(f, n.ended); {
	case err == nil:
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return proposalReply{Why: err.Error()} // it is not in the log
	default:
		return proposalReply{Unknown: true, Why: err.Error()}
	}
	n.announceCommit()
	r, ok := f.Response().(control.Result)
	if !ok {
		return proposalReply{Unknown: true, Why: fmt.Sprint(f.Response())}
	}
	r.Changed = nil // the State has it
	return proposalReply{Index: f.Index(), Result: r}
}

// Leader returns the leader or, if this node knows none, the reason.
func (n *Node) Leader() (id string, ok bool, why string) {
	select {
	case <-n.started:
	default:
		return "", false, "this node has not joined yet"
	}
	id = n.leaderID()
	if id == "" {
		return "", false, n.whyNoLeader()
	}
	return id, true, ""
}

// leaderID returns the leader as far as this node knows, or "". A node that cannot write does not lead.
func (n *Node) leaderID() string {
	_, id := n.raft.LeaderWithID()
	if string(id) == n.id.Node && n.io.DiskError() != nil {
		return ""
	}
	return string(id)
}

func (n *Node) others() []string {
	var ids []string
	n.fsm.view(func(st *control.State) { ids = slices.Sorted(maps.Keys(st.Members)) })
	for _, s := range n.servers() {
		if id := string(s.ID); !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return slices.DeleteFunc(ids, func(id string) bool { return id == n.id.Node })
}
