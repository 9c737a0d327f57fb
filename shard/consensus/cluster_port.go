package consensus

import (
	"encoding/binary"
	"encoding/json"
	"slices"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard/control"
)

// portConversation serves another node's connection to the cluster port.
type portConversation struct {
	n       *Node
	from    peer.Hello
	clients peer.Conversation // for requests of its clients; nil before the node has started
}

func (t *portConversation) Close() {
	if t.clients != nil {
		t.clients.Close()
	}
}

// Serve handles one request of another node. It does not block: requests that need an agreement run in a goroutine.
func (t *portConversation) Serve(q peer.Request, r peer.Reply) {
	if q.Kind == peer.KindClaim {
		t.n.receiveClaim(q.Payload)
		r.Send()
		return
	}
	if !isClosed(t.n.started) {
		t.serveEarly(q, r)
		return
	}
	if t.clients == nil {
		t.clients = t.n.host.Conversation()
	}
	switch q.Kind {
	case peer.KindRequest:
		t.clients.Serve(q, r)
	case peer.KindRenew:
		t.receive(q.Payload)
	case peer.KindPropose:
		data := slices.Clone(q.Payload)
		t.n.spawn(func() { reply(r, t.n.proposeFor(data)) })
	case peer.KindFind:
		reply(r, t.n.replyFind(t.from, q.Payload))
	case peer.KindImport:
		said, why := t.n.receivePart(q.Payload)
		r.Send([]byte{byte(said)}, []byte(why))
	case peer.KindValues:
		said, why := t.n.receiveValues(q.Payload)
		r.Send([]byte{byte(said)}, []byte(why))
	case peer.KindChanges:
		t.n.backups.Receive(q.Payload, func(result []byte) { r.Send(result) })
	case peer.KindJoin:
		data := slices.Clone(q.Payload)
		t.n.spawn(func() { reply(r, t.n.admit(t.from, data)) })
	default:
		r.Fail("this node does not know such a request: run the same release on all nodes")
	}
}

// serveEarly serves requests before the node has started.
func (t *portConversation) serveEarly(q peer.Request, r peer.Reply) {
	switch c := t.n.candidate(); {
	case q.Kind != peer.KindJoin:
		r.Fail("this node is starting")
	case isClosed(t.n.entered) || c == candidate{}:
		reply(r, joinReply{Why: t.n.id.Node + " is starting"})
	default:
		reply(r, joinReply{Candidate: &c})
	}
}

func reply(r peer.Reply, v any) {
	data, err := json.Marshal(v)
	if err != nil {
		r.Fail(err.Error())
		return
	}
	r.Send(data)
}

// A message without a reply has the sender's applied index, u64, and an entry.
func oneWay(applied uint64, e control.Entry) [][]byte {
	return [][]byte{binary.BigEndian.AppendUint64(nil, applied), control.Encode(e)}
}

func (t *portConversation) receive(payload []byte) {
	if len(payload) < 8 {
		return
	}
	e, err := control.Decode(payload[8:])
	if err != nil {
		t.n.cfg.Logger.Warn("ignored an invalid message from another node", "node", t.from.Node, "error", err)
		return
	}
	t.n.health.heard(t.from.Node, binary.BigEndian.Uint64(payload), t.n.raft.CommitIndex())
	switch e := e.(type) {
	case control.Init, control.Term, control.PutMember: // these are not sent this way
	case control.Register:
		t.n.register(e)
	default:
		t.n.leader.collect(e)
	}
}

// send sends an entry to the leader, if one is known and reachable. There is no reply: the
// State shows the result.
func (n *Node) send(e control.Entry) {
	switch leader := n.leaderID(); leader {
	case "":
	case n.id.Node:
		n.leader.collect(e)
	default:
		var applied uint64
		n.fsm.view(func(st *control.State) { applied = st.Index })
		_ = n.pool.Call(peer.Call{Node: leader, Kind: peer.KindRenew, Payload: oneWay(applied, e)})
	}
}
