package command

import (
	"errors"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// If another node owns the shard, the request is forwarded to it. The reply takes the place of the request in the order of the client's
// connection. This file decides what is forwarded; package forward does it.

// forwardToOwner forwards a request that this node rejected because it does not own the shard.
// It returns false if the request is not forwarded.
func (e *executor) forwardToOwner(req *protocol.Request, err error) bool {
	// A stopping node has handed over its shards, so the forwarding node looks up the new
	// owner.
	if e.peerResult != nil && (errors.Is(err, owner.ErrNotOwner) || errors.Is(err, owner.ErrStopping)) {
		e.peerResult.moved = true
		e.node.misdirected.Add(1)
		return true
	}
	if _, isStall := errors.AsType[*durable.StallError](err); isStall && e.peerResult != nil {
		e.peerResult.moved = true // so the forwarding node repeats the request after a pause, as during a move
		return true
	}
	if !e.node.Forwarder.NotOwner(err) || route.To(req.Verb) == route.Here {
		return false
	}
	place, ok := e.node.Forwarder.Destination(req, shard.Hash(req.Key))
	if !ok {
		return false
	}
	// The client address of a node that has just joined may be unknown.
	if req.NoForward && !place.Local && place.Node.Addr != "" {
		e.out = protocol.AppendMoved(e.out, &req.Echo, uint32(place.Shard), place.Version, place.Node.Addr)
		e.node.misdirected.Add(1)
		return true
	}
	if req.Verb == protocol.VerbLG && req.Sign != 0 {
		req.KeepsHistory = !e.mayChangeHistory(req) // the owner trusts other nodes
	}
	e.forward(req, place, e.rawRequest(), nil)
	return true
}

// rejectOverload rejects a request because too many are waiting.
func (e *executor) rejectOverload(req *protocol.Request) {
	e.count(req.Verb, stats.Unavailable)
	e.node.Stats.Rejected[stats.OverCapacity].Add(1)
	if !req.NoReply {
		e.out = protocol.AppendUnavailable(e.out, "too many requests wait on this node; nothing was done")
	}
}

// forwardRejected sends the follow-up of a malformed request to the owner: the lease of a fill
// is released, or the old value is removed. It returns false if nothing was sent.
func (e *executor) forwardRejected(req *protocol.Request, err error) bool {
	if e.peerResult != nil || !e.node.Forwarder.NotOwner(err) {
		return false
	}
	place, ok := e.node.Forwarder.Destination(req, shard.Hash(req.Key))
	if !ok {
		return false
	}
	do := forward.VoidFill(req.Key, req.Token)
	if req.Verb == protocol.VerbSet || req.Verb == protocol.VerbMS {
		do = protocol.Request{Verb: protocol.VerbLD, Key: req.Key}
	}
	raw, err := protocol.AppendRequest(nil, &do)
	if err != nil {
		return false
	}
	e.forward(req, place, raw, protocol.AppendError([]byte{}, req.Err))
	return true
}

// forward sends raw to another node; see forward.Conn.Forward.
func (e *executor) forward(req *protocol.Request, place route.Place, raw, instead []byte) {
	if e.node.Budget.Spent() && !route.InOrder(req) && len(raw) <= reply.FirstBuffer { // a change must not get lost, and a large request has waited for its memory
		e.rejectOverload(req)
		return
	}
	e.conn.Forward(req, place, raw, instead, e.takeTiming())
}

// rawRequest returns the bytes of the current request.
func (e *executor) rawRequest() []byte { return e.batch[e.raw.from:e.raw.to] }

// forwards reports whether a request that this node has rejected may go to other nodes.
func (e *executor) forwards(err error) bool {
	return e.peerResult == nil && e.node.Forwarder.OthersMayOwn(err)
}

// readElsewhere leaves a gap for a key of a plain read if the map gives it to another node.
func (e *executor) readElsewhere(req *protocol.Request, key []byte) bool {
	if e.node.Forwarder.MayBeDurable(key) { // a gap may end as a miss
		return false
	}
	hash := shard.Hash(key)
	node := e.conn.Routes.Other(hash)
	if node != nil {
		e.conn.LeaveGap(req, e.rawRequest(), key, hash, node.ID, e.takeTiming())
	}
	return node != nil
}

// readLater leaves a gap for a key of a plain read that this node has rejected, if some node may serve it soon.
func (e *executor) readLater(req *protocol.Request, key []byte, err error) bool {
	later := route.PlainRead(req) && e.forwards(err) && !e.node.Forwarder.MayBeDurable(key)
	if later {
		e.conn.LeaveGap(req, e.rawRequest(), key, shard.Hash(key), "", e.takeTiming())
	}
	return later
}
