package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
)

// route is the state of one request on its way through the cluster.
type route struct {
	node     *node // the current node, or the last one
	direct   bool  // node is the presumed owner, so it must not forward
	batched  bool  // requests for other nodes are sent after it, so it prefers a busy connection to a dial
	next     *node // the owner according to the last node
	forward  bool  // the owner could not be reached, so any other node shall forward
	moves    int   // how often a node named another owner
	failures int   // how often there was no reply
	refusals int   // how often there was no owner

	routed     bool   // the client knows the owners of a cluster
	key        []byte // a copy, if the request is a detour
	owner      *node  // by the map, or nil
	persistent bool   // it takes a detour even if the owner is lost
	removes    bool   // it has its effect even if the owner rejects it

	rejected *conn.Conn // the connection whose node has rejected its optional flags, or nil

	until time.Time // when a read goes on without the cache; zero if it does not, see leaveTime
}

// left returns how much of the limit is left for the next attempt.
func (w *route) left(limit time.Duration) time.Duration {
	if w.until.IsZero() {
		return limit
	}
	return min(limit, max(time.Until(w.until), 0))
}

// detour returns which pool of its node the request needs, if it may wait for another node there.
func (w *route) detour(via lane) (_ detour, ok bool) {
	if via == allShardsLane {
		return detour{via: via}, w.routed
	}
	return detour{w.owner, via}, w.routed && !w.direct && w.key != nil && via != parkedLane
}

// spell returns a request as the node of a connection knows it.
func (w *route) spell(r *protocol.Request, on *conn.Conn) *protocol.Request {
	if (w.rejected != nil || on.Older.Load()) && r.HasOptionalFlags() {
		return r.WithoutOptionalFlags()
	}
	return r
}

// rejectedOptionalFlag reports whether a reply comes from a release without such flags, and notes that for the connection. The node may have been
// upgraded by the next one.
func rejectedOptionalFlag(on *conn.Conn, rep *conn.Reply) bool {
	rejected := rep.Code == protocol.CodeClientError && protocol.RejectsOptionalFlag(rep.Text)
	if rejected {
		on.Older.Store(true)
	}
	return rejected
}

const (
	maxMoves    = 4 // then the nodes forward the request instead
	maxFailures = 2 // the number of retries without a reply

	// The number of retries after SERVER_ERROR unavailable: from an owner, and from a node that
	// looked for the owner itself.
	maxOwnerRefusals  = 4
	maxSearchRefusals = 2
)

// connect returns a connection for a request with this key, or for a request that any
// node can handle if key is nil. After an error, nothing was sent.
func (c *Client) connect(ctx context.Context, via lane, key []byte, w *route) (*conn.Conn, error) {
	for {
		t := c.table.Load()
		c.choose(t, key, w)
		if !w.direct && w.skipsDetours() {
			return nil, &TransportError{Addr: w.owner.shared.Addr, Err: errOwnerLost}
		}
		began := c.clock()
		on, err := c.connectTo(ctx, via, w, len(t.nodes) == 1)
		if err == nil {
			return on, nil
		}
		c.unconnected(ctx, w.node, began, err)
		if !c.shouldRetry(ctx, w, true, nil, err) {
			if w.refusals > 0 && ctx.Err() == nil {
				c.noteLoss(w)
			}
			return nil, err
		}
	}
}

// choose sets the node to which the request goes next.
func (c *Client) choose(t *table, key []byte, w *route) {
	last := w.node
	w.routed = t.owners != nil
	if key != nil {
		w.owner = t.owner(key)
	}
	if w.failures == 0 && w.refusals == 0 {
		last = nil
	}
	if !w.forward && key != nil {
		owner := cmp.Or(w.next, w.owner)
		if owner != nil && owner.health.state.Load() < stateUnproven {
			w.node, w.direct = owner, true
			return
		}
		if t.owners != nil && (owner == nil || owner.health.replied.Load()) {
			c.refreshSoon() // the map has no owner, or no address of the owner, or the owner is lost
		}
		if owner != nil {
			last = owner
		}
	}
	w.node, w.direct = c.other(t, last), false
	if w.routed && w.key == nil {
		w.key = bytes.Clone(key)
	}
}

// shouldRetry reports whether to retry a request that failed, and notes in w where. on is
// nil if there was no connection.
//
// A request that may have arrived is repeated only if it is idempotent. With a single
// server nothing is repeated, because no other node could handle it.
func (c *Client) shouldRetry(ctx context.Context, w *route, repeats bool, on *conn.Conn, err error) bool {
	var te *TransportError
	if !errors.As(err, &te) || c.closing.Load() {
		return false
	}
	c.unanswered(w.node, err)
	t := c.table.Load()
	alone := len(t.nodes) == 1 && t.owners == nil
	if !alone && !errors.Is(err, context.Canceled) {
		c.refreshSoon()
	}
	if ctx.Err() != nil || errors.Is(err, conn.ErrGarbage) {
		return false
	}
	left := errors.Is(err, errNodeRemoved) // the table has changed meanwhile
	if errors.Is(err, os.ErrDeadlineExceeded) && on != nil && on.Alive() {
		return false // no time is left
	}
	limit := maxFailures
	if on == nil {
		limit = max(limit, len(t.nodes))
	}
	if !w.until.IsZero() && !time.Now().Before(w.until) {
		return false
	}
	switch w.failures++; {
	case w.failures > limit:
		return false
	case te.Sent && (alone || !repeats):
		return false
	case alone && (on == nil || on.Alive()):
		return false
	}
	w.next = nil
	w.forward = !left && (on == nil || w.failures > 1)
	return true
}

// followMove handles the reply MV: another node is the owner, and nothing was done. It
// reports whether to send the request there.
func (c *Client) followMove(w *route, rep *conn.Reply) bool {
	if !w.direct {
		return false
	}
	c.stats.moved.Add(1)
	c.wantMap(rep.Version)
	w.moves++
	if _, _, err := net.SplitHostPort(rep.Text); err != nil || w.moves >= maxMoves {
		w.next, w.forward = nil, true
		return true
	}
	w.next = c.nodes.at(rep.Text, rep.Version)
	return true
}

// idempotent reports whether a request may be done twice. A fill may not, because its
// lease is valid once. An intent may if it carries a nonce.
func idempotent(r *protocol.Request) bool {
	return r.Verb != protocol.VerbLS && (r.Verb != protocol.VerbLW || len(r.Nonce) > 0)
}

// routingKey returns the key that selects the owner, or nil if any node can handle the
// request.
func routingKey(r *protocol.Request) []byte {
	if r.Verb == protocol.VerbLT || r.Verb == protocol.VerbLP || r.Verb == protocol.VerbLM {
		return nil
	}
	return r.Key
}

// do sends one request to the owner of its key and waits for the reply.
func (c *Client) do(ctx context.Context, via lane, r *protocol.Request, limit time.Duration, late lateReply) (conn.Reply, *conn.Conn, error) {
	var w route
	limit = c.leaveTime(ctx, r, limit, &w)
	a := c.try(ctx, via, r, &w, limit, late)
	c.resend(ctx, via, r, &w, limit, late, &a)
	return a.rep, a.on, a.err
}

// attempt is the result of sending a request once.
type attempt struct {
	on    *conn.Conn // nil if there was no connection
	began time.Time
	rep   conn.Reply
	err   error
}

// try sends a request once.
func (c *Client) try(ctx context.Context, via lane, r *protocol.Request, w *route, limit time.Duration, late lateReply) (a attempt) {
	if a.on, a.err = c.connect(ctx, via, routingKey(r), w); a.err != nil {
		return a
	}
	r.NoForward, a.began = w.direct, time.Now()
	a.rep, a.err = c.doOn(ctx, a.on, w.spell(r, a.on), a.began, w.left(limit), late)
	c.requested(ctx, a.on.Addr, r, a.began, &a.rep, a.err)
	return a
}

// resend replaces the first attempt by the last one that is needed. limit is for all of them together.
func (c *Client) resend(ctx context.Context, via lane, r *protocol.Request, w *route, limit time.Duration, late lateReply, a *attempt) {
	for began := a.began; a.on != nil && c.shouldResend(ctx, w, r, a.on, &a.rep, a.err); {
		if left := limit - time.Since(began); left > 0 {
			*a = c.try(ctx, via, r, w, left, late)
		} else {
			*a = attempt{err: timeoutError(a.on, a.err)}
		}
	}
	c.postUnrepeated(w, r, a.err)
}

// shouldResend reports whether to send a request again after this reply or error.
func (c *Client) shouldResend(ctx context.Context, w *route, r *protocol.Request, on *conn.Conn, rep *conn.Reply, err error) bool {
	if err == nil {
		c.heard(w.node)
	}
	switch {
	case err != nil:
		again := c.shouldRetry(ctx, w, idempotent(r), on, err)
		if !again && ctx.Err() == nil && errors.Is(err, os.ErrDeadlineExceeded) {
			c.noteLoss(w)
		}
		return again
	case rep.Code == protocol.CodeMV:
		return c.followMove(w, rep)
	case w.rejected == nil && rejectedOptionalFlag(on, rep):
		w.rejected = on
		return true
	case c.table.Load().owners != nil && notServed(replyError(rep)):
		limit := maxSearchRefusals
		if w.direct || r.Wait > 0 {
			limit = maxOwnerRefusals
		}
		if w.refusals >= limit || w.skipsDetours() {
			c.refreshSoon()
			c.noteLoss(w)
			return false
		}
		return c.retryElsewhere(ctx, w, idempotent(r), rep.Text)
	}
	return false
}

// retryElsewhere handles SERVER_ERROR unavailable. From an owner: the shard is being moved, or
// the node has lost contact with the others, which may already have chosen a new owner. So the
// request goes to another node, which waits a moment for the new owner; the old owner could not
// forward it, because of the flag n. From a node that was to forward: it found no owner, or it
// is stopping.
func (c *Client) retryElsewhere(ctx context.Context, w *route, repeats bool, text string) bool {
	c.refreshSoon()
	if ctx.Err() != nil || !repeats && mayBeDone(text) {
		return false
	}
	w.refusals++
	w.next, w.forward = nil, true
	return true
}

// timeoutError returns the last error of a request whose time is over, or a new one if it
// was only sent from node to node.
func timeoutError(on *conn.Conn, err error) error {
	if err == nil {
		err = &TransportError{Addr: on.Addr, Err: fmt.Errorf("cannot find the owner of the shard: %w", os.ErrDeadlineExceeded)}
	}
	return err
}

// post sends a request without waiting for the reply, if a connection has room. It never
// blocks. The node that receives the request forwards it to the owner.
func (c *Client) post(r *protocol.Request) {
	t := c.table.Load()
	via := readLane
	if len(r.Nonce) > 0 { // the end of an intent
		via = writeLane
	}
	send := func(on *conn.Conn) {
		r.NoForward, r.Echo.Early = false, r.Verb == protocol.VerbLA && !on.Older.Load() // it confirms nothing to anybody
		c.postOn(on, r, c.orphanOf(on, r, r.Key, nil))
	}
	var on *conn.Conn
	owner := t.owner(r.Key)
	if owner != nil && !owner.health.inTrouble() {
		on = owner.anyConn(via)
	}
	switch {
	case on != nil:
	case owner == nil || !owner.health.inTrouble():
		on = c.other(t, nil).anyConn(via)
	default:
		pool := c.other(t, owner).detours.pool(detour{owner, via})
		if on = pool.LeastLoaded(); on == nil {
			r = new(*r)
			r.Key, r.Body = bytes.Clone(r.Key), bytes.Clone(r.Body)
			c.nodes.start(func() {
				if on, err := pool.Get(c.nodes.ctx, false); err == nil {
					send(on)
				}
			})
		}
	}
	if on != nil {
		send(on)
	}
}

func (c *Client) postOn(on *conn.Conn, r *protocol.Request, replied conn.Orphan) {
	if k := c.wire.NewCall(1, time.Now(), unlimited); k.AddCopy(r) == nil {
		on.Post(k, replied)
	}
}

// mayBeDone reports whether a node that rejected a request as unavailable may have done
// it. Nodes write either "nothing was done" or "it is unknown whether it was done".
func mayBeDone(text string) bool { return strings.Contains(text, "unknown") }

// lateReply handles a reply that arrives after its caller has left. The connection's reader calls it,
// so it must not block.
type lateReply func(c *Client, key []byte, rep conn.Reply)

// doOn sends one request on a connection and waits for the reply until ctx ends, at most for limit. It begins now.
func (c *Client) doOn(ctx context.Context, on *conn.Conn, r *protocol.Request, now time.Time, limit time.Duration, late lateReply) (conn.Reply, error) {
	if err := c.admitRead(ctx, on, r); err != nil {
		return conn.Reply{}, err
	}
	k := c.wire.NewCall(1, now, limit)
	if err := k.AddCopy(r); err != nil {
		k.Release()
		return conn.Reply{}, err
	}
	if err := on.Do(ctx, k, func() conn.Orphan { return c.orphanOf(on, r, r.Key, late) }); err != nil {
		return conn.Reply{}, err
	}
	rep := k.Replies[0]
	k.Release()
	return rep, nil
}

// orphanOf is orphan for any request. If an older node rejects its optional flag, it sends it again without.
func (c *Client) orphanOf(on *conn.Conn, r *protocol.Request, key []byte, late lateReply) conn.Orphan {
	basic := unattended(r)
	if basic == nil {
		return c.orphan(key, late)
	}
	return func(_ int, rep conn.Reply) {
		if rejectedOptionalFlag(on, &rep) {
			c.postOn(on, basic, nil)
		}
	}
}

// postUnrepeated does the same for a request that has ended with err, if its caller left between the rejection and the repetition.
func (c *Client) postUnrepeated(w *route, r *protocol.Request, err error) {
	if w.rejected == nil || err == nil {
		return
	}
	if te, ok := errors.AsType[*TransportError](err); ok && te.Sent {
		return
	}
	if basic := unattended(r); basic != nil {
		c.postOn(w.rejected, basic, nil)
	}
}

// unattended returns the request to send if a node has rejected the optional flag of r and the caller has left, or nil. An invalidation or a
// release that has left the client should have its effect, even if nobody waits for that.
func unattended(r *protocol.Request) *protocol.Request {
	if !r.Echo.Early || r.Verb == protocol.VerbLW {
		return nil
	}
	basic := r.WithoutOptionalFlags()
	basic.NoForward = false
	return basic
}

// orphan makes late the receiver of the reply to a request that is left.
func (c *Client) orphan(key []byte, late lateReply) conn.Orphan {
	if late == nil {
		return nil
	}
	key = bytes.Clone(key)
	return func(_ int, rep conn.Reply) { late(c, key, rep) }
}
