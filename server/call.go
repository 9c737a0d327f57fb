package server

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// Peers sends calls to other nodes, as an internode.Pool does.
type Peers interface{ Call(internode.Call) error }

// forwardTimeout limits the time of a forwarded request, in addition to a wait that the client
// asked for.
const forwardTimeout = 2 * time.Second

// call sends a request to a node, which may be this one. It does not block. Done, unless it is nil, is called in any case,
// possibly before call returns.
func (s *Server) call(c internode.Call) {
	var err error
	switch c.Kind = internode.KindRequest; {
	case c.Node == "":
		err = errNoOwner
	case c.Node == s.cfg.Keeper.Node():
		go s.serveLocal(slices.Concat(c.Payload...), c.Done) // the caller may hold a bucket's lock
	case s.cfg.Peers == nil:
		err = internode.ErrUnreachable
	default:
		err = s.cfg.Peers.Call(c)
	}
	if err != nil && c.Done != nil {
		c.Done(nil, false, err)
	}
}

// answer is the result of a call.
type answer struct {
	reply []byte
	sent  bool // the node may have executed the request, despite err
	err   error
}

// question is a call whose caller waits for the answer. That arrives by the deadline.
type question struct {
	node    string
	answers chan answer
}

// ask is call for a caller with a goroutine of its own.
func (s *Server) ask(node string, lane int, deadline time.Time, payload ...[]byte) question {
	answers := make(chan answer, 1)
	s.call(internode.Call{Node: node, Lane: lane, Deadline: deadline, Payload: payload, Done: func(reply []byte, sent bool, err error) {
		answers <- answer{bytes.Clone(reply), sent, err}
	}})
	return question{node, answers}
}

// await returns the answer, or else the error of the context.
func (q question) await(ctx context.Context) answer {
	if len(q.answers) > 0 {
		return <-q.answers
	}
	select {
	case a := <-q.answers:
		return a
	case <-ctx.Done():
		return answer{sent: true, err: ctx.Err()}
	}
}

// done returns the reply for the client from an answer that must be route.Done.
func (a answer) done() ([]byte, error) {
	if a.err != nil {
		return nil, a.err
	}
	return route.ReadDone(a.reply)
}

// pause waits before the next attempt. It returns false if there is none.
func pause(ctx context.Context, retry *route.Retry, deadline time.Time, ownerLost bool) bool {
	d, again := retry.Next(time.Until(deadline), ownerLost)
	return again && wait(ctx, d)
}

// wait returns false if the context ended.
func wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// ownerLost reports whether retries fail until a session expires. A node without a session gets
// no newer maps.
func (s *Server) ownerLost(err error) bool {
	return errors.Is(err, internode.ErrUnreachable) || errors.Is(err, errNoOwner) && !s.nodeIsDown() || s.session.Live() == 0
}

// nodeIsDown reports whether a node has no session. Then shards without an owner are probably those that it
// could not move before it stopped, which the leader assigns with its next entry. Otherwise they belong to
// the former session of a node that has restarted after a crash.
func (s *Server) nodeIsDown() bool {
	m := s.routes.Map()
	return m != nil && slices.ContainsFunc(m.Nodes, func(n shard.Node) bool { return n.State == shard.Down })
}

// countRemoteRejection counts a forwarded request that was not executed.
func (s *Server) countRemoteRejection(err error) stats.Reason {
	why := s.reasonOf(err)
	s.stats.Rejected[why].Add(1)
	return why
}

// reasonOf classifies the error of a forwarded request.
func (s *Server) reasonOf(err error) stats.Reason {
	why := stats.OwnerGone
	switch {
	case errors.Is(err, errNoOwner):
		why = stats.NoOwner
	case errors.Is(err, internode.ErrMoved), errors.Is(err, owner.ErrNotOwner):
		if why = stats.Moving; s.session.Live() == 0 {
			why = stats.NoSession
		}
	case errors.Is(err, internode.ErrDeadline):
		why = stats.OwnerSilent
	case errors.Is(err, route.ErrUnknown):
		why = stats.NoSession
	case errors.Is(err, internode.ErrBusy), errors.Is(err, errValuesTooLarge):
		why = stats.OverCapacity
	case errors.Is(err, errStopping), errors.Is(err, internode.ErrClosed):
		why = stats.Stopping
	}
	return why
}
