package forward

import (
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// A request for a durable key waits for a takeover, and never ends as a miss: Django deletes the visitor's cookie after a miss or
// an error. It has its own lane, so that no other request waits behind it.

// SetDurable sets the prefixes of the durable keys.
func (n *Node) SetDurable(prefixes shard.Prefixes) { n.durable.Store(&prefixes) }

// Durable returns those prefixes.
func (n *Node) Durable() shard.Prefixes {
	if prefixes := n.durable.Load(); prefixes != nil {
		return *prefixes
	}
	return nil
}

// IsDurable reports whether a key is durable.
func (n *Node) IsDurable(key []byte) bool { return n.Durable().Cover(key) }

// KnowPrefixesWhen sets the function that reports whether SetDurable has had the cluster's prefixes. Call it before the node serves.
func (n *Node) KnowPrefixesWhen(knows func() bool) { n.knowsPrefixes = knows }

// MayLackPrefixes reports whether the cluster may have durable prefixes that this node does not know yet.
func (n *Node) MayLackPrefixes() bool { return n.knowsPrefixes != nil && !n.knowsPrefixes() }

// MayBeDurable reports whether a read of a key must fail rather than miss, if no owner serves it:
//
//	1 A node is down during a declaration. 2 It starts, and has no leader yet. 3 Its miss logs a visitor out.
func (n *Node) MayBeDurable(key []byte) bool { return n.IsDurable(key) || n.MayLackPrefixes() }

// MayNameDurable is MayBeDurable for a request.
func (n *Node) MayNameDurable(req *protocol.Request) bool {
	return n.NamesDurable(req) || n.MayLackPrefixes()
}

// NamesDurable reports whether a request reads or changes the value of a durable key.
func (n *Node) NamesDurable(req *protocol.Request) bool {
	if len(n.Durable()) == 0 || req.OnTag || req.OnlyRows {
		return false
	}
	switch req.Verb {
	case protocol.VerbLG, protocol.VerbLS, protocol.VerbLE, protocol.VerbLW, protocol.VerbLA, protocol.VerbLF,
		protocol.VerbLeaseGet, protocol.VerbLeaseSet, protocol.VerbLL:
		return false
	}
	return n.IsDurable(req.Key) || slices.ContainsFunc(req.Keys, n.IsDurable)
}

// waitsItself reports whether a request is from the Go client. That repeats it until the takeover, and other
// requests share its connection. If it gave up on a change that waits here, the outcome would be unknown.
func (c *Conn) waitsItself(req *protocol.Request) bool {
	return req.Original || c.HasMap && len(req.Echo.Opaque) > 0
}

// takeoverDeadline is Deadline for durable keys. Requests that were queued behind one that has waited in vain do not wait again.
func (c *Conn) takeoverDeadline() time.Time {
	wait := shard.TakeoverWait(defaultSession)
	if m := c.node.Routes.Map(); m != nil {
		wait = shard.TakeoverWait(time.Duration(m.SessionTTL) * time.Millisecond)
	}
	if c.paused && c.forwarding().waitedInVain.Load() {
		wait = c.node.Timeout / 4
	}
	return c.node.Clock.TimeOf(c.at.Now).Add(wait)
}

const defaultSession = 3 * time.Second

// pauseIfTight stops reading from the connection if memory is tight, after a request that may wait for a takeover. Further ones wait
// in the socket then, where they take no memory from other clients.
func (c *Conn) pauseIfTight() {
	if c.node.Budget.Tight() {
		c.outstanding.window.charge(c.window, 0)
	}
}

// repeatsDurable reports whether a request for durable keys may be executed twice: it only reads or renews, or it is a delete
// whose repetition spares a newer value.
func (c *Conn) repeatsDurable(req *protocol.Request) bool {
	switch req.Verb {
	case protocol.VerbLD, protocol.VerbLC:
		return false
	case protocol.VerbGat, protocol.VerbGats, protocol.VerbTouch, protocol.VerbMG:
		return !req.HasVivify && !req.HasNewCAS && c.attemptOf(req).target == noTarget
	}
	return route.Repeatable(req)
}

// attemptDeadline lets a request that can be repeated turn from an owner that hangs to its successor.
func attemptDeadline(length time.Duration, deadline time.Time) time.Time {
	if soon := time.Now().Add(length); soon.Before(deadline) {
		return soon
	}
	return deadline
}

// HangUp says that the client sends no more requests.
func (c *Conn) HangUp() {
	if c.outstanding != nil {
		c.outstanding.hungUp.Store(true)
	}
}

var errAbandoned = errors.New("the connection was closed during the wait")

// abandoned reports whether the client has given up on a change that waits for a takeover. It must not be executed then:
//
//	1 `set k old` waits. 2 Its client times out, and sends `set k new`. 3 After the takeover, the two arrive in any order.
//
// A shorter wait is for a move, and its client may have closed only its own direction.
func (f *forwardedRequest) abandoned() bool {
	const short = int64(100 * time.Millisecond)
	return f.patient && !f.repeatable && !f.noReply && f.outstanding.hungUp.Load() && f.node.Clock.Now()-f.sender.Since > short
}

// appendFlushed appends the shards that have executed a flush of durable keys, so that its repetition skips them. Otherwise:
//
//	1 `lp job:` deletes a lock. 2 B takes it. 3 The flush is repeated for a shard that was moving. 4 C takes the lock too.
func appendFlushed(dst []byte, done route.Shards) []byte {
	return append(append(dst, markFlushed), done...)
}

// CutFlushed returns those shards, or nil, and the request.
func (n *Node) CutFlushed(payload []byte) (done func(shard.ID) bool, request []byte) {
	end := 1 + int(n.Shards+7)/8
	if len(payload) < end || payload[0] != markFlushed {
		return nil, payload
	}
	return route.Shards(payload[1:end]).Has, payload[end:]
}
