package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// observers are those of a client, whose pointer to them is nil if there are none. Then the client does not read
// the clock for them, and allocates nothing.
type observers []Observer

// clock returns the time if there are observers, and else the zero time.
func (c *Client) clock() (now time.Time) {
	if c.observers.Load() != nil {
		now = time.Now()
	}
	return now
}

// nodeError returns the error of a reply, unless the value is to blame.
func nodeError(rep *reply) error {
	if err := rep.err(); !isTooLarge(err) {
		return err
	}
	return nil
}

// requested is called when a request has a reply or an error.
func (c *Client) requested(ctx context.Context, addr string, r *protocol.Request, began time.Time, rep *reply, err error) {
	if list := c.observers.Load(); list != nil {
		if err == nil {
			err = nodeError(rep)
		}
		list.request(ctx, RequestEvent{Command: commandOf(r), Node: addr, Keys: 1, Duration: time.Since(began), Err: err})
	}
}

// requestedAll is requested for the requests of a part. Those with the same verb are one event.
func (c *Client) requestedAll(ctx context.Context, p *part) {
	list := c.observers.Load()
	if list == nil {
		return
	}
	took := time.Since(p.call.began)
	for i, first := range p.items {
		same := func(it *item) bool { return it.req.Verb == first.req.Verb }
		if slices.ContainsFunc(p.items[:i], same) {
			continue
		}
		e := RequestEvent{Command: commandOf(first.req), Node: p.on.addr, Duration: took}
		for _, it := range p.items[i:] {
			if !same(it) {
				continue
			}
			e.Keys++
			if e.Err == nil {
				e.Err = it.err
			}
			if e.Err == nil {
				e.Err = nodeError(&it.rep)
			}
		}
		list.request(ctx, e)
	}
}

// unconnected is called when there was no connection for a request. began is from clock.
func (c *Client) unconnected(ctx context.Context, n *node, began time.Time, err error) {
	if !began.IsZero() {
		c.observers.Load().request(ctx, RequestEvent{Command: "connect", Node: n.shared.addr, Duration: time.Since(began), Err: err})
	}
}

// listed is requested for a list.
func (c *Client) listed(ctx context.Context, l *list, began time.Time, err error) {
	if list := c.observers.Load(); list != nil {
		list.request(ctx, RequestEvent{Command: "lease-get", Node: l.on.addr, Keys: len(l.call.names), Duration: time.Since(began), Err: err})
	}
}

func commandOf(r *protocol.Request) string {
	if r.Wait > 0 {
		return "lg w"
	}
	return r.Verb.String()
}

func (list observers) request(ctx context.Context, e RequestEvent) {
	for i := range list {
		if fn := list[i].Request; fn != nil {
			fn(ctx, e)
		}
	}
}

func (list observers) read(ctx context.Context, e ReadEvent) {
	for i := range list {
		if fn := list[i].Read; fn != nil {
			fn(ctx, e)
		}
	}
}

// hit is read for a hit of Get.
func (list observers) hit(ctx context.Context, key string, load Loader, e ReadEvent) {
	for i := range list {
		if fn := list[i].hit; fn != nil && e.Result == ReadHit {
			fn(ctx, key, load)
		}
	}
	list.read(ctx, e)
}

func (list observers) freshness(ctx context.Context, key string, staleFor time.Duration) {
	for i := range list {
		if fn := list[i].Freshness; fn != nil {
			fn(ctx, key, staleFor)
		}
	}
}

// around is a function of an Observer that is called before and after another function.
type around func(ctx context.Context, keys []string) (context.Context, func(err error))

func ofLoad(o *Observer) around   { return o.Load }
func ofUpdate(o *Observer) around { return o.Update }

// begin calls one function of each observer. The returned function calls what they have returned, in reverse order.
func (list observers) begin(ctx context.Context, of func(*Observer) around, keys []string) (context.Context, func(err error)) {
	var ends []func(error)
	for i := range list {
		if fn := of(&list[i]); fn != nil {
			inner, end := fn(ctx, keys)
			ctx, ends = inner, append(ends, end)
		}
	}
	return ctx, func(err error) {
		for _, end := range slices.Backward(ends) {
			end(err)
		}
	}
}

// load returns a loader that the observers see.
func (list observers) load(fn Loader) Loader {
	return func(ctx context.Context, key string) (v Value, err error) {
		ctx, end := list.begin(ctx, ofLoad, []string{key})
		err = errNotReturned
		defer func() { end(orNotFound(err)) }()
		return fn(ctx, key)
	}
}

// loadMulti is load for GetMulti.
func (list observers) loadMulti(fn MultiLoader) MultiLoader {
	return func(ctx context.Context, keys []string) (values map[string]Value, err error) {
		ctx, end := list.begin(ctx, ofLoad, keys)
		err = errNotReturned
		defer func() { end(orNotFound(err)) }()
		return fn(ctx, keys)
	}
}

// errNotReturned is the error of a function that panicked, or called runtime.Goexit.
var errNotReturned = errors.New("leasecache: the function did not return")

// cached is the result of a read that the cache has answered.
func cached(stale bool) ReadResult {
	if stale {
		return ReadStale
	}
	return ReadHit
}

// source returns where the result of a reader came from. v and err are what its call returns.
func (r *reader) source(v *Value, err error) ReadResult {
	out := r.result // of a reader that left it is nil, but then err is the end of its context
	switch {
	case isFailure(err):
		return ReadFailed
	case v.Stale:
		return ReadStale
	case out.hit != nil && out.hit == r.hit, isFailure(out.err): // it was to refresh this value
		return ReadHit
	case out.by != r:
		return ReadShared
	case r.away:
		return ReadWithoutCache
	}
	return ReadLoaded
}

func isFailure(err error) bool { return err != nil && !errors.Is(err, ErrNotFound) }

// orNotFound returns nil instead of ErrNotFound.
func orNotFound(err error) error {
	if isFailure(err) {
		return err
	}
	return nil
}
