package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// lt, lp, flush_all, and lw, lc and la for a tag concern every shard. The node that received the
// request sends it to all owners, and each owner returns the shards in which it did it. A shard is
// done after that, even if it moves: the handover names the values that are void, and has the intents.

// shardOperation executes a request in the shards that this node owns, and calls done for each.
type shardOperation func(by *owner.Caller, now int64, done func(shard.ID)) (lease.Token, error)

// onAllShards executes a request in every shard.
func (e *executor) onAllShards(req *protocol.Request, local shardOperation) {
	if e.peerResult != nil {
		e.peerResult.covered = route.NewShards(e.srv.cfg.Keeper.Shards())
		// After an error, the node that forwarded the request sees which shards are missing.
		e.peerResult.token, _ = local(&e.owner, e.at.Now, e.peerResult.covered.Add)
		e.count(req.Verb, stats.OK)
		return
	}
	recordForAll(&e.owner, e.at.Now, req)
	r, err := e.srv.newAllShardsRequest(&e.owner, req.Verb, e.at.Now, local)
	switch {
	case err == nil:
		e.count(req.Verb, stats.OK)
		e.out = r.reply(e.out, &req.Echo, req.NoReply)
		return
	case !r.othersOwn(err):
		e.fail(req, err)
		return
	}
	r.raw, r.lane = append([]byte(nil), e.batch[e.raw.from:e.raw.to]...), e.lane
	echo, noReply := req.Echo.Clone(), req.NoReply
	e.sendReadBatch()
	// The first calls must leave before the connection's next requests.
	r.send()
	// A flush that is repeated after a move must not remove what the connection stores next.
	flush, changes, queue := isFlush(req.Verb), &e.forwarding().changes, e.queue
	if flush {
		changes.begin()
		changes.all = true
	}
	e.inBackground(func(ctx context.Context, by *owner.Caller) []byte {
		err := r.finish(ctx, by)
		if flush {
			changes.end(queue)
		}
		if err == nil {
			r.srv.stats.Add(r.verb, stats.OK)
			return r.reply(nil, &echo, noReply)
		}
		r.srv.stats.Add(r.verb, stats.Unavailable)
		r.srv.countRemoteRejection(err)
		if noReply {
			return nil
		}
		return appendFailure(nil, doneInPart(err))
	})
}

func isFlush(verb protocol.Verb) bool {
	return verb == protocol.VerbFlushAll || verb == protocol.VerbLP
}

// doneInPart is the error of a request that is safe to repeat.
func doneInPart(err error) error {
	switch {
	case errors.Is(err, owner.ErrPartial):
		return err
	case errors.Is(err, owner.ErrUnavailable):
		return fmt.Errorf("%w; %w", err, owner.ErrPartial)
	}
	return fmt.Errorf("%w: %w; %w", owner.ErrUnavailable, err, owner.ErrPartial)
}

// allShardsRequest is a request for every shard.
type allShardsRequest struct {
	srv      *Server
	verb     protocol.Verb
	local    shardOperation
	raw      []byte
	lane     int
	deadline time.Time
	covered  route.Shards
	token    lease.Token

	// read is nil, or reads the reply of another owner to a request that an owner may reject. Then
	// the whole request is rejected. Otherwise the reply is a list of shards.
	read     func(reply []byte, done func(shard.ID)) error
	rejected error
	older    []string // nodes that get flush_all in place of lp

	asked       []question
	lastErr     error // the last failure of an owner
	retryUseful bool  // a retry may find the missing shards open
}

// newAllShardsRequest executes a request in the shards of this node.
func (s *Server) newAllShardsRequest(by *owner.Caller, verb protocol.Verb, now int64, local shardOperation) (r *allShardsRequest, err error) {
	r = &allShardsRequest{
		srv: s, verb: verb, local: local, lastErr: internode.ErrMoved,
		covered: route.NewShards(s.cfg.Keeper.Shards()), deadline: s.clock.TimeOf(now).Add(s.cfg.forwardTimeout),
	}
	r.token, err = local(by, now, r.covered.Add)
	return r, err
}

// othersOwn reports whether other nodes may own the shards that this node rejected.
func (r *allShardsRequest) othersOwn(err error) bool {
	return r.srv.notOwner(err) && r.srv.cfg.Peers != nil && r.srv.routes.Map() != nil
}

// missing returns the owners of the shards that are not done, and one shard without an owner.
func (r *allShardsRequest) missing() (nodes map[string]bool, local bool, ownerless *shard.ID) {
	m := r.srv.routes.Map()
	nodes = map[string]bool{}
	for id := range shard.ID(m.Shards) {
		if r.covered.Has(id) {
			continue
		}
		at, _ := r.srv.routes.Route(id)
		switch {
		case at.Local:
			local = true
		case at.Node.ID == "":
			ownerless = &id
		default:
			nodes[at.Node.ID] = true
		}
	}
	return nodes, local, ownerless
}

// send sends the request to the owners of the missing shards.
func (r *allShardsRequest) send() {
	nodes, _, ownerless := r.missing()
	if ownerless != nil {
		r.setError(noOwnerError(*ownerless))
	}
	r.asked = nil
	for node := range nodes {
		raw := r.raw
		if slices.Contains(r.older, node) {
			raw = []byte("flush_all\r\n")
		}
		r.asked = append(r.asked, r.srv.ask(node, r.lane, r.deadline, raw))
	}
}

func (r *allShardsRequest) addReply(node string, a answer) {
	reply, err := a.done()
	switch {
	case unknownCall(err):
		r.addOlderRelease(node)
		return
	case a.err == nil && len(a.reply) > 0 && a.reply[0] == route.Covered:
		var token uint64
		token, err = route.ReadCovered(a.reply[1:], r.covered)
		r.token = max(r.token, lease.Token(token))
		r.retryUseful = true // the owner's missing shards are being moved
	case err != nil:
	case len(reply) == 0:
		err = route.ErrAnswer
	case r.read == nil: // a rejection
		err = errors.New(string(reply))
	default:
		if err = r.read(reply, r.covered.Add); err != nil {
			r.rejected = fmt.Errorf("%s: %w", node, err)
		}
		r.retryUseful = true
	}
	if err != nil {
		r.setError(fmt.Errorf("%s did not execute it: %w", node, err))
	}
}

var errOlderRelease = errors.New("runs a release that does not know intents on tags")

// addOlderRelease handles a node that does not know the request. It has no intent on a tag to end.
func (r *allShardsRequest) addOlderRelease(node string) {
	switch r.verb {
	case protocol.VerbLP:
		r.older, r.retryUseful = append(r.older, node), true
		return
	case protocol.VerbLW:
		r.rejected = fmt.Errorf("%s %w", node, errOlderRelease)
		return
	}
	for id := range shard.ID(r.srv.cfg.Keeper.Shards()) {
		if at, _ := r.srv.routes.Route(id); at.Node.ID == node {
			r.covered.Add(id)
		}
	}
}

func (r *allShardsRequest) setError(err error) {
	r.lastErr, r.retryUseful = err, r.retryUseful || !r.srv.ownerLost(err)
}

// finish waits for the owners. Until the deadline it retries with the owners of the missing
// shards; it is safe to do it twice.
func (r *allShardsRequest) finish(ctx context.Context, by *owner.Caller) error {
	retries := route.Retry{Persistent: true}
	for {
		for _, q := range r.asked {
			r.addReply(q.node, <-q.answers)
		}
		if r.rejected != nil {
			return r.rejected
		}
		nodes, local, ownerless := r.missing()
		if len(nodes) == 0 && !local && ownerless == nil {
			return nil
		}
		// A shard that this node owns and that is not done is closed only for a moment.
		if !pause(ctx, &retries, r.deadline, !r.retryUseful && (!local || r.srv.session.Live() == 0)) {
			return r.lastErr
		}
		r.retryUseful = false
		if local {
			token, err := r.local(by, r.srv.session.Read().Now, r.covered.Add)
			r.token = max(r.token, token)
			if err != nil {
				r.setError(err)
			}
			if r.read != nil && err != nil && !errors.Is(err, owner.ErrNotOwner) {
				return err
			}
		}
		r.send()
	}
}

func (r *allShardsRequest) reply(dst []byte, echo *protocol.Echo, noReply bool) []byte {
	switch {
	case r.verb == protocol.VerbLT:
		return protocol.AppendInvalidated(dst, echo, uint64(r.token))
	case r.verb != protocol.VerbFlushAll:
		return protocol.AppendDone(dst, echo)
	case noReply:
		return dst
	}
	return append(dst, protocol.LineOK...)
}
