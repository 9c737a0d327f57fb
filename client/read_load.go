package client

import (
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// loadInBackground runs the load of a typed cache's Get, which abandons the loader when its context ends. A panic goes on in the
// goroutine of that Get.
func (p *readPath) loadInBackground(l *sharedLoad, load base.Loader) {
	base.GrowStack()
	l.abandonable = true
	ctx, cancel := context.WithCancel(l.owner.ctx) // as in loadInCaller
	outs := make([]outcome, 1)
	defer func() {
		if cause := recover(); cause != nil {
			outs[0] = outcome{own: true, panicked: cause}
			p.o.Logger.Error("leasecache: a loader panicked", "key", warning.WithoutID(l.owner.key), "panic", cause, "stack", string(debug.Stack()))
		} else if outs[0].exited {
			outs[0] = outcome{err: typed.ErrGoexit}
		}
		cancel()
		if !l.abandoned {
			p.shared.finish(l, &outs[0])
		}
	}()
	p.loadAndFill(loadContext{ctx, &p.shared, l}, []*sharedLoad{l}, outs, load)
}

// loadInCaller runs loads with the caller's goroutine, and a context that is made from the caller's.
func (k *call) loadInCaller(ctx context.Context, loads ...*sharedLoad) {
	outs := make([]outcome, len(loads))
	defer func() {
		for i, l := range loads {
			if outs[i].err != nil && !k.isGet { // unlike Get, GetMulti does not say whether a negative entry was stored
				outs[i].v = Value{}
			}
			k.path.shared.finish(l, &outs[i])
		}
	}()
	// A context that serves the next request is no longer done, and an abandoned loader may still read with it.
	// The low-level Get also ends what its loader has left open.
	if loads[0].owner.abandonsLoader || k.isGet && k.o.typed == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
	}
	k.path.loadAndFill(ctx, loads, outs, k.loaderFor(loads...))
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
	ends := endings{path: p, kind: loads[0].owner.kind, needsRule: loads[0].owner.needsRule}
	usedReplica := false
	for i := range outs {
		outs[i] = outcome{own: true, exited: true}
	}
	defer func() {
		for i, l := range loads {
			if outs[i].exited {
				ends.release(l.lease)
			}
			if outs[i].own {
				p.shared.expectEnd(l)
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
	writer := attemptOf(ctx)
	err := p.refuseCycle(ctx, loads)
	if err == nil {
		err = p.fenceLeases(ctx, loads, &ends)
	}
	if err == nil {
		inner, lending := ctx, lend(ctx, writer)
		if lending != nil {
			inner = lending
		}
		inner = scope.EnterLoader(inner, p.loaderOf(loads, all))
		own = scope.Of(inner)
		if writer != nil {
			p.writes.voidAfterFailure(ctx, own.Loader(), loads)
		}
		results, err = p.callLoader(inner, loads, load)
		own.Loader().NoteReturn()
		if lending != nil && lending.hasLent.Load() {
			own.Unshare()
			own.Uncache()
		}
		usedReplica = own.Loader().UsedReplica()
		uncached = own.Loader().Uncached()
		took = loadTime(loads[0].began, len(loads))
	}
	if loads[0].owner.abandonsLoader && ctx.Err() != nil { // the owner may be an abandoned loader, whose request has already returned
		results, err = nil, ctx.Err()
	}
	for i, l := range loads {
		out := &outs[i]
		unfillable := uncached || writer.isAnnounced(p.writes, l.owner.key)
		if unfillable {
			ends.release(l.lease)
			l.lease = nil
		}
		if results == nil {
			*out = outcome{err: err}
			ends.release(l.lease)
		} else {
			p.store(l, Value(results[i].Value), results[i].Err, out, &ends)
			out.decoded = results[i].Decoded
		}
		out.took = took
		out.own = isFailure(out.err) && (ctx.Err() != nil || l.owner.hasEnded())
		out.uncached = unfillable
	}
	return nil
}

// loadTime returns one key's share of a load that ends now. It is never 0, which means that no loader has run: a load may be
// shorter than a tick of the clock, as on Windows and in simulated time.
func loadTime(began time.Time, keys int) time.Duration {
	return max(time.Since(began)/time.Duration(keys), 1)
}

func (r *reader) hasEnded() bool { return base.ContextErr(r.ctx) != nil }

func (l *sharedLoad) isInDoubt() bool { return l.lease != nil && l.lease.Doubt }

// fenceLeases raises the fences for the leases in doubt, and gives back each lease for which that fails. It fails only if ctx has ended meanwhile.
func (p *readPath) fenceLeases(ctx context.Context, loads []*sharedLoad, ends *endings) (err error) {
	if !slices.ContainsFunc(loads, (*sharedLoad).isInDoubt) {
		return nil
	}
	failed := make([]bool, len(loads))
	var fences sync.WaitGroup
	for i, l := range loads {
		if l.isInDoubt() {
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

// callLoader counts and observes a load, and extends its leases meanwhile. If ctx ends during a load that may be abandoned, another
// goroutine ends that load. So a loader that hangs keeps neither its caller nor the lease.
func (p *readPath) callLoader(ctx context.Context, loads []*sharedLoad, load base.Loader) (results []base.Result, err error) {
	keys, first := loadedKeys(loads), loads[0]
	extension := p.extend(ctx, loads)
	p.stats.loads.Add(1)
	p.stats.bypasses.Add(uint64(len(loads) - len(extension.leases)))
	inner, observe := p.observers.Load().begin(ctx, ofLoad, keys)
	end := func(err error) {
		extension.stop()
		if isFailure(err) {
			p.stats.loadErrors.Add(1)
		}
		observe(orNotFound(err))
	}
	p.shared.begun(loads...)
	keep := func() bool { return true }
	if first.abandonable {
		lease := first.lease
		keep = context.AfterFunc(inner, func() {
			end(inner.Err())
			p.shared.expectEnd(first)
			p.postRelease(lease)
			p.shared.finish(first, &outcome{err: inner.Err(), took: loadTime(first.began, 1), own: first.owner.hasEnded()})
		})
	}
	defer func() {
		first.abandoned = !keep()
		if first.abandoned {
			first.lease = nil
		} else {
			end(err)
		}
	}()
	err = errNotReturned
	results, err = load(inner, keys)
	for runs := 1; errors.Is(err, scope.ErrMigrated) && runs < maxMigratedLoads; runs++ {
		results, err = load(inner, keys)
	}
	return results, err
}

// store makes the outcome of one key from the loader's result, and ends the key's lease by a fill or a release.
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
		ends.fill(l.lease, fill, out)
	default:
		p.uncacheable.add(l.owner.key)
		ends.release(l.lease)
	}
}

// allowsReplica reports whether the loads may read a replica. They may if no key can have an open intent, or if the cache is down, so
// that nobody knows. A replica can be ahead of what the primary shows:
//
//	1: it replays a commit, for which the primary still awaits its synchronous standby. 2: R1 reads v2 there. 3: R2 reads v1 on the primary.
func (p *readPath) allowsReplica(loads []*sharedLoad) bool {
	needsPrimary := func(l *sharedLoad) bool {
		if l.lease == nil {
			return !l.withoutCache
		}
		return p.uncacheable.has(l.owner.key) // the rejection of its fill would not say whether the lease has lasted
	}
	return !slices.ContainsFunc(loads, needsPrimary)
}

// repeatOnPrimary loads the keys again whose leases have not outlasted their load on a replica. The intent in the schedule of
// allowsReplica may have begun after the lease.
func (p *readPath) repeatOnPrimary(ctx context.Context, loads []*sharedLoad, outs []outcome, lost []string, load base.Loader) {
	var again []*sharedLoad
	var places []int
	for i, l := range loads {
		if !isFailure(outs[i].err) && slices.Contains(lost, l.owner.key) {
			l.lease, l.withoutCache = nil, false
			again = append(again, l)
			places = append(places, i)
		}
	}
	if len(again) == 0 {
		return
	}
	repeated := make([]outcome, len(again))
	defer func() { // also after a panic
		for i, place := range places {
			outs[place] = repeated[i]
		}
	}()
	p.loadOnce(ctx, again, loads, repeated, load)
}
