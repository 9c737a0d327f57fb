package forward

import (
	"bytes"
	"context"
	"slices"
	"time"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/server/internal/clock"
	"github.com/leasecache/leasecache/server/route"
)

// call sends a request to a node, which may be this one. It does not block. Done, unless it is nil, is called in any case,
// possibly before call returns.
func (n *Node) call(c internode.Call) {
	var err error
	switch c.Kind = internode.KindRequest; {
	case c.Node == "":
		err = errNoOwner
	case c.Node == n.ID:
		go n.ServeLocal(slices.Concat(c.Payload...), c.Done) // the caller may hold a bucket's lock
	case n.Peers == nil:
		err = internode.ErrUnreachable
	default:
		err = n.Peers.Call(c)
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
func (n *Node) ask(node string, lane int, deadline time.Time, payload ...[]byte) question {
	answers := make(chan answer, 1)
	n.call(internode.Call{Node: node, Lane: lane, Deadline: deadline, Payload: payload, Done: func(reply []byte, sent bool, err error) {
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
	return again && clock.Sleep(ctx, d)
}
