package client

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/protocol"
)

// firstRead is the first attempt of Get to read its key: the steps of do and doOn, with little on the stack. Among a
// thousand goroutines no stack stays in the processor's cache, so requests and results that are passed from function to
// function are expensive.
type firstRead struct {
	route route
	began time.Time
	limit time.Duration
	peek  bool // see admitRead

	on   *conn.Conn // nil if there is none
	call *conn.Call // complete, and not released; nil after an error
	err  error

	// A plain hit.
	hit   bool
	data  []byte
	flags uint32
}

// do sends the request, and waits for the reply.
func (f *firstRead) do(ctx context.Context, c *Client, key string, o *getOptions) {
	k := f.compose(ctx, c, key, o)
	if k == nil {
		return
	}
	if f.err = f.on.Do(ctx, k, func() conn.Orphan { return c.orphan([]byte(key), orphanedLease) }); f.err == nil {
		f.call = k
	}
}

// compose chooses the connection and returns the call, or nil after an error.
func (f *firstRead) compose(ctx context.Context, c *Client, key string, o *getOptions) *conn.Call {
	own := conn.NewScratch()
	defer own.Release()
	r, read := &own.Request, o.read(c.o.Fencer != nil)
	*r = protocol.Request{}
	r.Key, r.Echo.Flags = append(own.Room[:0], key...), flagsValue
	c.setRead(r, &read)
	r.Near = o.grant() != nil
	f.limit = c.leaveTime(ctx, r, c.o.RequestTimeout, &f.route)
	if f.on, f.err = c.connect(ctx, readLane, r.Key, &f.route); f.err != nil {
		return nil
	}
	f.began = time.Now()
	limit := f.route.left(f.limit)
	if f.err = c.admitRead(ctx, f.on, r); f.err != nil {
		return nil
	}
	r.NoForward, f.peek = f.route.direct, r.Peek
	k := c.wire.NewCall(1, f.began, limit)
	if f.err = k.Add(r, r.Key); f.err != nil {
		k.Release()
		return nil
	}
	return k
}

// takeHit completes the request if its reply is a plain hit. g is nil unless the reader has asked for a near copy.
func (f *firstRead) takeHit(ctx context.Context, c *Client, g *hook.Grant) bool {
	f.hit = f.call != nil && plainHit(&f.call.Replies[0]) && !f.call.Replies[0].Won
	if g != nil && f.hit && f.call.Replies[0].NearMillis > 0 {
		g.End = f.began.Add(time.Duration(f.call.Replies[0].NearMillis) * time.Millisecond)
	} else if g != nil {
		g.Refused()
	}
	if !f.hit {
		return false
	}
	f.data, f.flags = f.call.Replies[0].Value, f.call.Replies[0].Flags
	f.call.Release()
	if list := c.observers.Load(); list != nil {
		list.request(ctx, RequestEvent{Command: protocol.VerbLG.String(), Node: f.on.Addr, Keys: 1, Duration: time.Since(f.began)})
	}
	c.heard(f.route.node)
	return true
}

// result returns what leaseRead would, after the retries that are needed.
func (f *firstRead) result(ctx context.Context, c *Client, key string, o *getOptions, sent time.Time) (LeaseResult, error) {
	if f.hit {
		return LeaseResult{Status: Hit, Value: f.data, Flags: f.flags}, nil
	}
	if f.on == nil {
		return LeaseResult{}, f.err
	}
	a := attempt{on: f.on, began: f.began, err: f.err}
	if f.call != nil {
		a.rep = f.call.Replies[0]
		f.call.Release()
	}
	read := o.read(c.o.Fencer != nil)
	r := c.readRequest(key, &read, flagsValue)
	r.Peek = f.peek
	c.requested(ctx, a.on.Addr, r, a.began, &a.rep, a.err)
	if c.resend(ctx, readLane, r, &f.route, f.limit, orphanedLease, &a); a.err != nil {
		return LeaseResult{}, a.err
	}
	return leaseResult(a.on, key, &a.rep, sent)
}
