package client

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/protocol"
)

// Get returns the value of a key, from the cache or from load:
//
//	hit                           the value; load is not called
//	lease granted                 load, fill
//	another reader is loading     wait for its value, at most Options.MaxWait; then load without a fill
//	quarantined, in doubt         load without a fill
//	lease in doubt                fence the database, load, fill (only with Options.Fencer)
//	cache unreachable, denied     load without a fill (unless Options.RequireCache)
//	fill rejected                 the loaded value, which is correct for this read
//
// Calls for the same key share their loads: one that misses may get the result of another call's
// loader, if that began after its own call, and gets a copy of the value. So the loaders of a key must
// all return the same, as they must for the cache, whatever their closures hold and whatever
// options a call has. At most two run at a time in one client. More are possible if they take longer
// than Options.MaxWait.
//
// When ctx ends, Get returns its error. If no other call needs the result, Get cancels load and waits
// for it; otherwise load continues after Get has returned. Its context has the values of ctx.
//
// Errors: ErrNotFound if the database has no such value, or the cache has a negative
// entry; any other error of load, which is not cached; the error of ctx; ErrInvalid;
// ErrClosed; ErrStrict; with Options.RequireCache also ErrUnavailable and ErrDenied.
//
// Get is low level: it is for raw bytes under your own keys. The recommended way to read is Get of a cache from
// cache.New.
func (c *Client) Get(ctx context.Context, key string, load Loader, opts ...GetOption) (Value, error) {
	o := c.getOptions(opts)
	came := time.Now()
	if o.source || o.sparing() || len(o.along()) > 0 {
		return c.getDecided(ctx, key, load, &o, came, nil)
	}
	var first firstRead
	first.do(ctx, c, key, &o)
	if first.hit && o.typed() == nil {
		c.stats.hits.Add(1)
		c.countGet(ctx, key, load, &ReadEvent{Result: ReadHit, Kind: o.kind, Keys: 1}, came)
		return Value{Data: first.data, Flags: first.flags, Cached: true}, nil
	}
	return c.getDecided(ctx, key, load, &o, came, &first)
}

// single is the memory of a call of Get. That of a hit is used again.
type single struct {
	call
	reader reader
}

var singles = sync.Pool{New: func() any { return new(single) }}

// getDecided goes on with a Get that is more than a plain hit. first is nil if it has sent nothing yet.
func (c *Client) getDecided(ctx context.Context, key string, load Loader, o *getOptions, came time.Time, first *firstRead) (Value, error) {
	k := singles.Get().(*single)
	k.c, k.ctx, k.o, k.came = c, ctx, *o, came
	r := k.begin(&k.reader, key)
	if first == nil {
		k.ask([]*reader{r}, c.o.RequestTimeout)
	} else {
		r.reply, r.err = first.result(ctx, c, key, o, came)
	}
	for !r.done {
		if k.decide(r); !r.done {
			k.await(r, load)
		}
	}
	c.countGet(ctx, key, load, &r.event, came)
	v, err := r.value, r.err
	if k.wake == nil { // no other goroutine knows the reader
		*k = single{call: call{hits: k.hits}}
		singles.Put(k)
	}
	return v, err
}

// await takes the outcome of a reader, and runs its loader if no other load serves it.
func (k *call) await(r *reader, load Loader) {
	c, ended := k.c, r.ctx.Done()
	var late <-chan time.Time
	for {
		out, own := c.reads.next(r)
		if out != nil {
			k.take(r)
			return
		}
		if own != nil {
			go c.run(c.reads.newContext(own), own, load)
		} else if late == nil {
			late = time.After(time.Until(r.until))
		}
		select {
		case <-r.wake:
		case <-late:
		case <-ended:
			if c.reads.leave(r) {
				r.end(ReadFailed, Value{}, r.ctx.Err())
				return
			}
			ended = nil
		}
	}
}

// run calls a loader for all readers that want its result. If it panics, or calls runtime.Goexit, so
// does the goroutine of its owner.
func (c *Client) run(ctx context.Context, l *sharedLoad, load Loader) {
	out := &outcome{own: true, exited: true}
	defer func() {
		if out.exited {
			if out.panicked = recover(); out.panicked != nil {
				c.o.Logger.Error("leasecache: a loader panicked", "key", warning.WithoutID(l.owner.key), "panic", out.panicked, "stack", string(debug.Stack()))
			}
		}
		l.cancel()
		c.reads.finish(l, out)
	}()
	begin := func(ctx context.Context, key string) (Value, error) {
		c.reads.begun(l)
		defer func() { out.took = time.Since(l.began) }()
		return load(ctx, key)
	}
	var v Value
	var err error
	if l.lease == nil {
		v, err = c.bypass(ctx, l.owner.key, begin)
	} else {
		v, err = c.loadAndFill(ctx, l, begin)
	}
	failed := err != nil && !errors.Is(err, ErrNotFound)
	*out = outcome{v: v, err: err, took: out.took, own: failed && l.owner.ctx.Err() != nil}
}

// bypassAllowed returns nil if a read may go on without the cache after err.
func (c *Client) bypassAllowed(ctx context.Context, err error) error {
	if ctx.Err() != nil || errors.Is(err, ErrClosed) || errors.Is(err, ErrInvalid) {
		return err
	}
	c.stats.errors.Add(1)
	if c.o.RequireCache {
		return err
	}
	c.logDenied(err)
	return nil
}

// bypass loads a value without a lease, so it cannot be filled.
func (c *Client) bypass(ctx context.Context, key string, load Loader) (Value, error) {
	c.stats.bypasses.Add(1)
	return c.load(ctx, key, load)
}

func (c *Client) load(ctx context.Context, key string, load Loader) (Value, error) {
	c.stats.loads.Add(1)
	if list := c.observers.Load(); list != nil {
		load = list.load(load)
	}
	v, err := load(ctx, key)
	switch {
	case errors.Is(err, ErrNotFound):
		// Only the tags are stored with a negative entry.
		return Value{Tags: v.Tags}, err
	case err != nil:
		c.stats.loadErrors.Add(1)
		return Value{}, err
	}
	v.Cached, v.Stale = false, false
	return v, nil
}

// loadAndFill loads and fills a value under a lease. The lease always ends, by a fill or a
// release, even if the loader panics.
func (c *Client) loadAndFill(ctx context.Context, l *sharedLoad, load Loader) (Value, error) {
	lease, kind, open := *l.lease, l.owner.kind, true
	defer func() {
		if open {
			c.releaseLease(ctx, lease)
		}
	}()
	if lease.Doubt {
		if !c.fenceForRead(ctx, &lease) {
			open = false
			c.releaseLease(ctx, lease)
			if ctx.Err() != nil {
				return Value{}, ctx.Err()
			}
			return c.bypass(ctx, lease.Key, load)
		}
	}
	extended := c.extend(ctx, &lease)
	defer extended.stop()
	v, err := c.load(ctx, lease.Key, load)
	extended.stop()
	fill := FillOptions{TTL: v.TTL, Flags: v.Flags, Tags: v.Tags, Fenced: lease.Doubt}
	switch {
	case err == nil:
		if err := checkValue(&v); err != nil {
			return Value{}, err
		}
		if !v.cacheable() || c.reads.isPrivate(l) {
			c.uncacheable.add(lease.Key)
			return v, nil
		}
	case errors.Is(err, ErrNotFound) && c.o.NegativeTTL > 0 && !c.reads.isPrivate(l):
		fill.TTL, fill.Flags = c.o.NegativeTTL, negativeFlag
	default:
		return Value{}, err
	}
	open = false
	stored, fillErr := c.fill(ctx, lease, kind, v.Data, fill)
	if fillErr != nil {
		open = errors.Is(fillErr, ErrInvalid) // nothing was sent
		return Value{}, fillErr
	}
	v.Cached = stored
	return v, err
}

// fill stores a loaded value if the cache accepts it. Its errors are those of filled.
func (c *Client) fill(ctx context.Context, lease Lease, kind string, data []byte, o FillOptions) (stored bool, err error) {
	r := c.fillRequest(lease.Key, data, &lease, &o)
	rep, on, err := c.end(ctx, r)
	if on == nil && err == nil {
		return false, nil
	}
	if err == nil {
		err = c.fillError(on, r, &rep)
	}
	return err == nil, c.filled(r, kind, err)
}

// end sends a request that ends a lease. If ctx ends before it was sent, it is sent all the same, but
// nobody waits for the reply, and the connection is nil.
func (c *Client) end(ctx context.Context, r *protocol.Request) (rep conn.Reply, on *conn.Conn, err error) {
	if err = ctx.Err(); err == nil {
		rep, on, err = c.router.Do(ctx, routing.ReadLane, r, c.o.RequestTimeout, nil)
	}
	if ctx.Err() != nil && unsent(err) {
		c.router.Post(r)
		return conn.Reply{}, nil, nil
	}
	return rep, on, err
}

// unsent reports whether no server received the request that failed with err.
func unsent(err error) bool {
	var te *TransportError
	return err != nil && !(errors.As(err, &te) && te.Sent)
}

// filled handles the outcome of a fill, and returns an error if the read must fail: the protocol cannot carry the value, or
// the client is strict.
func (c *Client) filled(r *protocol.Request, kind string, err error) error {
	var rejected *RefusedError
	switch {
	case err == nil:
		c.stats.fills.Add(1)
		c.uncacheable.remove(r.Key)
	case isTooLarge(err):
		c.uncacheable.add(string(r.Key))
		return c.warnings.Warn(warning.TooLarge, kind, fmt.Errorf("%s has %d bytes", warning.WithoutID(string(r.Key)), len(r.Body)))
	case errors.As(err, &rejected):
		if c.stats.refused[rejected.Reason].Add(1); rejected.Reason == ReasonNoRule {
			c.uncacheable.add(string(r.Key))
			return c.warnings.Warn(warning.NoRule, kind, errors.New(c.o.Namespace+warning.WithoutID(string(r.Key))))
		}
	case r.Followed && errors.As(err, new(*RequestError)) && !errors.Is(err, ErrDenied):
		c.uncacheable.add(string(r.Key))
		c.router.Post(releaseRequest(string(r.Key), r.Token))
		return c.warnings.Warn(warning.NoRule, kind, fmt.Errorf("upgrade the nodes, because this one cannot tell: %w", err))
	case errors.Is(err, ErrDenied): // the lease is still open, and other readers wait for it
		c.stats.errors.Add(1)
		c.logDenied(err)
		c.router.Post(releaseRequest(string(r.Key), r.Token))
	default:
		c.stats.errors.Add(1)
	}
	if errors.Is(err, ErrInvalid) {
		return err
	}
	return nil
}

// releaseLease releases a lease for a reader. While the reader's context lasts, it waits for
// the reply, so that the reader's next read finds the key free.
func (c *Client) releaseLease(ctx context.Context, lease Lease) {
	if lease.expired() {
		return
	}
	c.stats.givenBack.Add(1)
	rep, on, err := c.end(ctx, releaseRequest(lease.Key, lease.Token))
	if err == nil && on != nil {
		err = endError(on, &rep)
	}
	if err != nil {
		c.stats.errors.Add(1)
	}
}

// postRelease releases a lease, and does not wait for the reply.
func (c *Client) postRelease(lease *Lease) {
	if !lease.expired() {
		c.stats.givenBack.Add(1)
		c.router.Post(releaseRequest(lease.Key, lease.Token))
	}
}
