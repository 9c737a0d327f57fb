package client

import (
	"context"
	"errors"
	"runtime/debug"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// loadInBackground runs the load of a Get, which may outlive that call. If the loader panics, or calls runtime.Goexit, so does the goroutine of
// its owner.
func (p *readPath) loadInBackground(ctx context.Context, l *sharedLoad, load base.Loader) {
	outs := make([]outcome, 1)
	defer func() {
		if cause := recover(); cause != nil {
			outs[0] = outcome{own: true, exited: true, panicked: cause}
			p.o.Logger.Error("leasecache: a loader panicked", "key", warning.WithoutID(l.owner.key), "panic", cause, "stack", string(debug.Stack()))
		}
		l.cancel()
		p.shared.finish(l, &outs[0])
	}()
	p.loadAndFill(ctx, []*sharedLoad{l}, outs, load)
}

// loadInCaller runs loads with the caller's goroutine and context.
func (k *call) loadInCaller(loads ...*sharedLoad) {
	outs := make([]outcome, len(loads))
	defer func() {
		for i, l := range loads {
			if outs[i].err != nil { // unlike Get, GetMulti does not say whether a negative entry was stored
				outs[i].v = Value{}
			}
			k.path.shared.finish(l, &outs[i])
		}
	}()
	k.path.loadAndFill(k.ctx, loads, outs, k.loaderFor(loads...))
}

// loadAndFill sets the outcome of each load.
func (p *readPath) loadAndFill(ctx context.Context, loads []*sharedLoad, outs []outcome, load base.Loader) {
	if lost := p.loadOnce(ctx, loads, loads, outs, load); len(lost) > 0 {
		p.repeatOnPrimary(ctx, loads, outs, lost, load)
	}
}

// loadOnce calls the loader for some of all loads. Their leases end, by a fill or a release, even if the loader panics. If the
// loader has read a replica, the result has the keys whose leases were lost meanwhile.
func (p *readPath) loadOnce(ctx context.Context, loads, all []*sharedLoad, outs []outcome, load base.Loader) (lost []string) {
	scope.Of(ctx).AwaitCleanup()
	var own *scope.Scope
	defer func() { own.AwaitCleanup() }()
	ends := endings{path: p, kind: loads[0].owner.kind}
	usedReplica := false
	for i := range outs {
		outs[i] = outcome{own: true, exited: true}
	}
	defer func() {
		for i, l := range loads {
			if outs[i].exited {
				ends.release(l.lease)
			}
		}
		if loads[0].owner.fillsAhead && ends.likelyFill(ctx) {
			ends.sendAhead(ctx)
		} else {
			ends.send(ctx)
		}
		if usedReplica {
			lost = ends.lost
		}
	}()
	var results []base.Result
	var took time.Duration
	uncached := false
	err := p.fenceLeases(ctx, loads, &ends)
	if err == nil {
		inner := scope.EnterLoader(ctx, p.loaderOf(loads, all))
		own = scope.Of(inner)
		results, err = p.callLoader(inner, loads, load)
		usedReplica = own.Loader().UsedReplica()
		uncached = own.Loader().Uncached()
		took = time.Since(loads[0].began) / time.Duration(len(loads))
	}
	for i, l := range loads {
		out := &outs[i]
		if uncached {
			ends.release(l.lease)
			l.lease = nil
		}
		if results == nil {
			*out = outcome{err: err}
			ends.release(l.lease)
		} else {
			p.store(l, Value(results[i].Value), results[i].Err, out, &ends)
		}
		out.took, out.own = took, isFailure(out.err) && l.owner.ctx.Err() != nil
		out.uncached = uncached
	}
	return nil
}

// fenceLeases raises the fences for the leases in doubt, and gives back each lease for which that fails. It fails only if ctx has ended meanwhile.
func (p *readPath) fenceLeases(ctx context.Context, loads []*sharedLoad, ends *endings) (err error) {
	failed := make([]bool, len(loads))
	var fences sync.WaitGroup
	for i, l := range loads {
		if l.lease != nil && l.lease.Doubt {
			fences.Go(func() { failed[i] = !p.fences.RaiseForRead(ctx, l.lease.inDoubt()) })
		}
	}
	fences.Wait()
	for i, l := range loads {
		if failed[i] {
			ends.release(l.lease)
			l.lease, err = nil, ctx.Err()
		}
	}
	ends.send(ctx)
	return err
}

// maxMigratedLoads is how often a loader runs whose own Fence.Read keeps meeting migrations.
const maxMigratedLoads = 10

// callLoader counts and observes a load, and extends its leases meanwhile.
func (p *readPath) callLoader(ctx context.Context, loads []*sharedLoad, load base.Loader) (results []base.Result, err error) {
	keys, leases := make([]string, len(loads)), make([]*Lease, 0, len(loads))
	for i, l := range loads {
		keys[i] = l.owner.key
		if l.lease != nil {
			leases = append(leases, l.lease)
		}
	}
	p.stats.loads.Add(1)
	p.stats.bypasses.Add(uint64(len(loads) - len(leases)))
	defer p.extend(ctx, leases...).stop()
	if list := p.observers.Load(); list != nil {
		inner, end := list.begin(ctx, ofLoad, keys)
		ctx, err = inner, errNotReturned
		defer func() { end(orNotFound(err)) }()
	}
	p.shared.begun(loads...)
	results, err = load(ctx, keys)
	for runs := 1; errors.Is(err, scope.ErrMigrated) && runs < maxMigratedLoads; runs++ {
		results, err = load(ctx, keys)
	}
	if isFailure(err) {
		p.stats.loadErrors.Add(1)
	}
	return results, err
}

// store takes the loader's result for one key, and ends the key's lease by a fill or a release.
func (p *readPath) store(l *sharedLoad, v Value, err error, out *outcome, ends *endings) {
	if err == nil {
		err = checkValue(&v)
	}
	v.Cached, v.Stale = false, false
	*out = outcome{v: v, err: err}
	fill := FillOptions{TTL: v.TTL, Flags: v.Flags, Tags: v.Tags}
	switch {
	case isFailure(err), err != nil && p.o.NegativeTTL <= 0:
		out.v = Value{}
		ends.release(l.lease)
		return
	case err != nil:
		out.v, fill.TTL, fill.Flags = Value{Tags: v.Tags}, p.o.NegativeTTL, negativeFlag
	}
	switch {
	case l.lease == nil:
	case out.v.cacheable() && !p.shared.isPrivate(l):
		ends.fill(l.lease, out.v.Data, fill, out)
	default:
		p.uncacheable.add(l.owner.key)
		ends.release(l.lease)
	}
}
