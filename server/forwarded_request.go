package server

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// If another node owns the shard, the request is forwarded to it. The reply takes the place of
// the request in the order of the client's connection.

// span is a part of a buffer.
type span struct{ from, to int }

// forwardToOwner forwards a request that this node rejected because it does not own the shard.
// It returns false if the request is not forwarded.
func (e *executor) forwardToOwner(req *protocol.Request, err error) bool {
	// A stopping node has handed over its shards, so the forwarding node looks up the new
	// owner.
	if e.peerResult != nil && (errors.Is(err, owner.ErrNotOwner) || errors.Is(err, owner.ErrStopping)) {
		e.peerResult.moved = true
		return true
	}
	if !e.srv.notOwner(err) || route.To(req.Verb) == route.Here {
		return false
	}
	place, ok := e.destination(req, shard.Hash(req.Key))
	if !ok {
		return false
	}
	// The client address of a node that has just joined may be unknown.
	if req.NoForward && !place.Local && place.Node.Addr != "" {
		e.out = protocol.AppendMoved(e.out, &req.Echo, uint32(place.Shard), place.Version, place.Node.Addr)
		return true
	}
	e.forward(req, place, e.batch[e.raw.from:e.raw.to], nil)
	return true
}

// notOwner reports whether this node rejected a request that another one may execute. A stopping node
// closes its gate before its connections. If its shards have moved, it forwards what arrives in between.
func (s *Server) notOwner(err error) bool {
	return errors.Is(err, owner.ErrNotOwner) || errors.Is(err, owner.ErrStopping) && s.drained.Load()
}

// destination returns where to forward a request. It returns false if no other node is known,
// or if this node owns the shard, which is closed for a moment, and the client does not want the
// request forwarded. Other requests wait for that moment.
func (e *executor) destination(req *protocol.Request, hash uint64) (route.Place, bool) {
	if e.srv.cfg.Peers == nil {
		return route.Place{}, false
	}
	at, ok := e.srv.routes.RouteHash(hash)
	if at.Local && req.NoForward {
		ok = false
	}
	return at, ok
}

// forwardedRequest is a request for one key that another node executes, unless it is a plain read. Its memory is used again when the
// reply has arrived and the slot has left its queue. The exception are parked reads, whose
// slots a closing connection may still use.
type forwardedRequest struct {
	refs        atomic.Int32
	srv         *Server
	outstanding *outstanding
	slot        reply.Slot
	verb        protocol.Verb
	repeatable  bool // it is safe to execute it twice
	ordered     bool // see route.InOrder
	waits       bool // it is a parked read
	values      int  // 1 if its reply may have a value, and counts in the window
	noReply     bool
	replacement []byte // the reply to the client, if it is not the owner's
	key         []byte
	hash        uint64
	lane        int
	deadline    time.Time
	request     []byte
	payload     [2][]byte // of the call: the origin, if it has one, and request
	timing      stats.Timing
	done        internode.Done

	place     route.Place
	retries   route.Retry
	maybeDone bool // the owner may have executed it

	buf []byte // holds payload and key
}

var forwardedRequests sync.Pool

func newForwardedRequest() *forwardedRequest {
	f, ok := forwardedRequests.Get().(*forwardedRequest)
	if !ok {
		f = new(forwardedRequest)
		f.done = f.handleReply
	}
	f.refs.Store(2)
	return f
}

// Release is called twice: as the last step of complete or fail, and when the slot has left its
// queue.
func (f *forwardedRequest) Release() {
	if f.refs.Add(-1) > 0 {
		return
	}
	buf, done := f.buf[:0], f.done
	if cap(buf) > maxKeptBuffer {
		buf = nil
	}
	*f = forwardedRequest{buf: buf, done: done}
	forwardedRequests.Put(f)
}

// maxKeptBuffer is the largest buffer that an unused forwardedRequest keeps.
const maxKeptBuffer = 8 << 10

// forward sends raw to another node. raw is the request req, or a follow-up of it; then instead
// is the reply to the client.
func (e *executor) forward(req *protocol.Request, place route.Place, raw, instead []byte) {
	if e.srv.budget.Spent() && (!route.InOrder(req) || len(raw) > reply.FirstBuffer) { // a delete must not get lost
		e.rejectOverload(req)
		return
	}
	if req.Wait > 0 && e.srv.remoteWaits.Load() >= maxRemoteWaits {
		at := *req
		at.Wait = 0
		if once, err := protocol.AppendRequest(nil, &at); err == nil {
			req, raw = &at, once
		}
	}
	outstanding := e.forwarding()
	f := newForwardedRequest()
	f.buf = append(append(f.buf, raw...), req.Key...)
	f.srv, f.outstanding, f.verb, f.replacement, f.place, f.lane = e.srv, outstanding, req.Verb, instead, place, e.lane
	f.repeatable, f.ordered, f.noReply = route.Repeatable(req) || instead != nil, route.InOrder(req), req.NoReply
	f.key, f.hash = f.buf[len(raw):], shard.Hash(req.Key)
	f.deadline = e.deadline(req)
	f.request = f.buf[:len(raw):len(raw)]
	f.payload[0], f.timing = e.originFor(place.Node.ID), e.takeTiming()
	if f.ordered {
		outstanding.changes.begin()
		outstanding.changes.add(f.hash)
	}
	f.retries.Hurried = e.paused && req.Wait == 0 && outstanding.gaveUp.Load()
	if f.waits = req.Wait > 0; f.waits {
		f.slot.Cancel = func() {} // the client still gets a reply in this place
		e.srv.remoteWaits.Add(1)
	} else {
		f.slot.Owner = f
		if returnsValue(req) {
			f.values = 1
		}
		e.countOutstanding().window.charge(len(f.buf), f.values)
	}
	e.srv.budget.Add(len(f.buf))
	e.placeSlot(&f.slot)
	if place.Local { // the shard is closed for a moment
		f.retryLater(internode.ErrMoved)
	} else {
		f.send(e.calls)
	}
}

// deadline returns until when another node may reply.
func (e *executor) deadline(req *protocol.Request) time.Time {
	return e.srv.clock.TimeOf(e.at.Now).Add(e.srv.cfg.forwardTimeout + req.Wait)
}

// rejectOverload rejects a request because too many are waiting.
func (e *executor) rejectOverload(req *protocol.Request) {
	e.count(req.Verb, stats.Unavailable)
	e.srv.stats.Rejected[stats.OverCapacity].Add(1)
	if !req.NoReply {
		e.out = protocol.AppendUnavailable(e.out, "too many requests wait on this node; nothing was done")
	}
}

var errNoOwner = errors.New("the shard has no owner at present")

// noOwnerError is the errNoOwner of one shard.
type noOwnerError shard.ID

func (o noOwnerError) Error() string {
	return fmt.Sprintf("shard %d has no owner at present", shard.ID(o))
}
func (noOwnerError) Is(target error) bool { return target == errNoOwner }

// send sends the request to the owner, with the batch of calls if there is one. Afterwards f may already be in use again.
func (f *forwardedRequest) send(with *internode.Batch) {
	f.payload[1] = f.request
	call := internode.Call{Node: f.place.Node.ID, Lane: f.lane, Deadline: f.deadline, Payload: f.payload[:], Done: f.done, Batch: with}
	if f.retries.Hurried {
		call.Patience = f.srv.readPatience()
	}
	f.srv.call(call)
}

// handleReply gets the result of a call. It does not block.
func (f *forwardedRequest) handleReply(reply []byte, sent bool, err error) {
	if err == nil {
		if reply, err = route.ReadDone(reply); err == nil {
			f.complete(reply)
			return
		}
		sent = true
	}
	f.maybeDone = f.maybeDone || sent
	if sent && !f.repeatable {
		f.fail(err)
		return
	}
	f.retryLater(err)
}

// retryLater retries at once if the owner has changed or a connection was lost. It pauses if
// the same node would give the same answer.
func (f *forwardedRequest) retryLater(err error) {
	f.payload[0] = nil // the next owner may run an older release
	if p := f.srv.peer(f.place.Node.ID); p != nil && unknownCall(err) {
		p.current.Store(false)
	}
	was := f.place
	f.place, _ = f.srv.routes.RouteHash(f.hash)
	// A change waits for a slow move until its deadline, because its client may never see the error.
	f.retries.Persistent = f.ordered && errors.Is(err, internode.ErrMoved)
	f.retries.AtOnce = f.place.Node.ID != was.Node.ID || !errors.Is(err, internode.ErrMoved) && !errors.Is(err, errNoOwner)
	switch pause, again := f.retries.Next(time.Until(f.deadline), f.srv.ownerLost(err)); {
	case !again || errors.Is(err, internode.ErrDeadline):
		f.fail(err)
	case pause == 0:
		f.retry()
	default:
		time.AfterFunc(pause, f.retry)
	}
}

// retry sends the request by the newest map, which may have changed during the pause.
func (f *forwardedRequest) retry() {
	f.place, _ = f.srv.routes.RouteHash(f.hash)
	f.send(nil)
}

// complete fills the slot with the owner's reply.
func (f *forwardedRequest) complete(reply []byte) {
	if f.replacement != nil {
		reply = f.replacement
	}
	if f.values > 0 {
		f.outstanding.window.count(len(reply))
	}
	switch {
	case len(reply) > f.srv.heldLimit(): // the owner has a higher --max-item-size
		reply = protocol.AppendServerError(nil, tooLarge)
	case f.slot.Crowded(len(reply)):
		reply = []byte(noRoomForReply)
	}
	f.srv.stats.Forwarded.Add(1)
	f.finish()
	if !f.slot.FillCopy(reply) && f.verb == protocol.VerbLG {
		if token, ok := grantedToken(reply); ok {
			f.srv.sendToOwner(f.place, f.lane, leaseRelease(f.key, token))
		}
	}
	f.Release()
}

// noRoomForReply is the reply to a client that does not read its replies.
const noRoomForReply = "SERVER_ERROR out of memory: replies wait that are not read\r\n"

func (f *forwardedRequest) finish() {
	if f.timing.Weight > 0 && !f.waits {
		took := f.srv.stats.Latencies.Replied(f.timing)
		if p := f.srv.peer(f.place.Node.ID); p != nil {
			p.requests.Add(took, int(f.timing.Weight))
		}
	}
	f.srv.budget.Add(-len(f.request) - len(f.key))
	if f.ordered {
		f.outstanding.changes.end(&f.slot)
	}
	if f.waits {
		f.srv.remoteWaits.Add(-1)
	} else {
		f.outstanding.finished(&f.slot)
	}
}

// fail replies that the request failed, and whether it may have been executed.
func (f *forwardedRequest) fail(err error) {
	f.srv.stats.Add(f.verb, stats.Unavailable)
	why := f.srv.countRemoteRejection(err)
	if f.retries.LookupOver() || why == stats.OwnerSilent {
		f.outstanding.gaveUp.Store(true)
	}
	if f.maybeDone {
		f.srv.stats.ForwardsUnknown.Add(1)
	} else {
		f.srv.stats.ForwardsRefused.Add(1)
	}
	f.finish()
	defer f.Release()
	if f.noReply {
		f.slot.Fill(nil)
		return
	}
	f.slot.Fill(protocol.AppendUnavailable(nil, unavailableText(f.place, err, f.maybeDone)))
}

func unavailableText(at route.Place, err error, maybeDone bool) string {
	outcome := "nothing was done"
	if maybeDone {
		outcome = "it is unknown whether it was done"
	}
	node := at.Node.ID
	if node == "" {
		return fmt.Sprintf("%v; %s", noOwnerError(at.Shard), outcome)
	}
	text := err.Error()
	switch {
	case at.Local && errors.Is(err, internode.ErrMoved): // after a crash, until its former session has expired
		text = node + " owns it, and does not serve it yet"
	case !strings.Contains(text, node):
		text = node + ": " + text
	}
	return fmt.Sprintf("shard %d: %s; %s", at.Shard, text, outcome)
}
