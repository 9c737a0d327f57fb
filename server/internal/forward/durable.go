package forward

import (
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

// NamesDurable reports whether a request reads or changes the value of a durable key.
func (n *Node) NamesDurable(req *protocol.Request) bool {
	if len(n.Durable()) == 0 || req.OnTag {
		return false
	}
	switch req.Verb {
	case protocol.VerbLG, protocol.VerbLS, protocol.VerbLE, protocol.VerbLW, protocol.VerbLA, protocol.VerbLF,
		protocol.VerbLeaseGet, protocol.VerbLeaseSet:
		return false
	}
	return n.IsDurable(req.Key) || slices.ContainsFunc(req.Keys, n.IsDurable)
}

// waitsItself reports whether a request is from package store, also of 0.9.0. That repeats it until the takeover, and other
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
func (n *Node) attemptDeadline(deadline time.Time) time.Time {
	if soon := time.Now().Add(n.Timeout / 2); soon.Before(deadline) {
		return soon
	}
	return deadline
}
