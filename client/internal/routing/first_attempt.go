package routing

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
)

// FirstAttempt has the steps of Do for a read that usually hits, with little on the stack. Among a thousand goroutines no stack stays in the
// processor's cache, so requests and replies that are passed from function to function are expensive. Prepare and Send come first, and then
// either Accept or Resume.
type FirstAttempt struct {
	Began time.Time

	router *Router
	route  route
	limit  time.Duration
	on     *conn.Conn // nil if there is none
	call   *conn.Call // nil after an error
	err    error
}

// Prepare chooses the connection, and encodes the request.
func (f *FirstAttempt) Prepare(ctx context.Context, rt *Router, r *protocol.Request) {
	f.router, f.limit = rt, rt.leaveTime(ctx, r, rt.config.RequestTimeout, &f.route)
	f.on, f.err = rt.connect(ctx, ReadLane, r.Key, &f.route)
	if f.err != nil {
		return
	}
	f.Began = time.Now()
	limit := f.route.left(f.limit)
	f.err = rt.config.Admit(ctx, f.on, r, f.Began.Add(limit))
	if f.err != nil {
		return
	}
	r.NoForward = f.route.direct
	f.call = rt.wire.NewCall(1, f.Began, limit)
	f.err = f.call.Add(r, r.Key)
	if f.err != nil {
		f.call.Release()
		f.call = nil
	}
}

// Send returns the reply, or nil after an error.
func (f *FirstAttempt) Send(ctx context.Context, key string, late LateReply) *conn.Reply {
	if f.call == nil {
		return nil
	}
	f.err = f.on.Do(ctx, f.call, func() conn.Orphan { return f.router.orphan([]byte(key), late) })
	if f.err != nil {
		f.call = nil
		return nil
	}
	return &f.call.Replies[0]
}

// Accept completes the request with the reply from Send, whose memory is then used again.
func (f *FirstAttempt) Accept(ctx context.Context) {
	f.call.Release()
	if observe := f.router.observer.Load(); observe != nil {
		(*observe)(ctx, Event{Command: protocol.VerbLG.String(), Node: f.on.Addr, Keys: 1, Duration: time.Since(f.Began)})
	}
	f.router.heard(f.route.node)
}

// Resume completes a request whose first attempt has ended. It repeats the request if needed, and returns what Do would.
func (f *FirstAttempt) Resume(ctx context.Context, r *protocol.Request, late LateReply) (conn.Reply, *conn.Conn, error) {
	if f.on == nil {
		return conn.Reply{}, nil, f.err
	}
	a := attempt{on: f.on, began: f.Began, err: f.err}
	if f.call != nil {
		a.rep = f.call.Replies[0]
		f.call.Release()
	}
	f.router.requested(ctx, a.on.Addr, r, a.began, &a.rep, a.err)
	f.router.resend(ctx, ReadLane, r, &f.route, f.limit, late, &a)
	return a.rep, a.on, a.err
}
