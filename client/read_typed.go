package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/throttle"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// The reads of typed caches and of the connector. They take the way of Get and GetMulti, with the further steps in this file.

// Read implements hook.Reads.
func (p *readPath) Read(ctx context.Context, read *hook.Read) {
	came := time.Now()
	// Others may wait for what a loader or a write function holds. A read whose context has ended begins nothing.
	if read.Class != throttle.Exempt && scope.Of(ctx) == nil && base.ContextErr(ctx) == nil {
		permit, err := p.throttle.Enter(ctx, read.Class)
		if err != nil {
			failAll(read, err)
			p.countRead(ctx, &ReadEvent{Result: ReadFailed, Kind: read.Source.Name, Keys: len(read.Keys)}, came)
			return
		}
		read.Permit = permit
		defer p.throttle.NoteEnd(ctx)
		defer read.Permit.Leave() // a miss leaves earlier, in call.load
		if permit.HasPlace() {    // the timeouts of its requests begin after the wait
			came = time.Now()
		}
	}
	plan := read.Plan
	if read.Alone {
		plan = admission.Bypass
	} else if plan == admission.Undecided {
		plan = planOf(ctx, read, came)
	}
	o := p.getOptions(nil)
	o.typed, o.kind, o.stale = read, read.Source.Name, read.Stale
	if !read.Source.HasDeadlines() {
		o.refresh = read.Refresh
	}
	o.direct, o.source = plan != admission.Fill, plan == admission.Bypass
	o.maxWait = min(o.maxWait, cmp.Or(read.MaxWait, maxLength), cmp.Or(read.Timeout, maxLength))
	if read.Lease > 0 {
		o.lease = min(read.Lease, cmp.Or(p.o.Lease, maxLength))
	}
	if read.Budget > 0 {
		ctx = routing.WithBudget(ctx, read.Budget)
	}
	if len(read.Keys) > 0 && p.router.IsDurable([]byte(read.Keys[0])) {
		if err := p.warnings.Warn(warning.Durable, o.kind, errors.New(p.o.Namespace+warning.WithoutID(read.Keys[0]))); err != nil {
			failAll(read, err)
			return
		}
	}
	if len(read.Keys) == 1 {
		read.Results[0] = p.getTyped(ctx, read.Keys[0], &o, came)
		return
	}
	_, _ = p.getMulti(ctx, read.Keys, nil, &o) // each result has its error
}

func failAll(read *hook.Read, err error) {
	for i := range read.Keys {
		read.Results[i] = base.Result{Err: err}
	}
}

// noteThrottled counts a read that has to wait. It warns only once, because the counter shows each later overload.
func (p *readPath) noteThrottled() {
	if p.stats.throttled.Add(1) == 1 {
		p.o.Logger.Warn("leasecache: many reads have passed their deadlines, so reads wait for their turn while this program lacks processor time",
			"cure", "if its processors are busy, add processors or instances; otherwise look for a slow database")
	}
}

func planOf(ctx context.Context, read *hook.Read, now time.Time) admission.Plan {
	plan := read.Payoff.Plan(now, read.Keys...)
	if plan != admission.Fill && deps.RecorderOf(ctx) != nil && !admission.MeterOf(ctx).Direct {
		return admission.Fill // each part of a cached value must be cached too
	}
	return plan
}

func (p *readPath) getTyped(ctx context.Context, key string, o *getOptions, came time.Time) base.Result {
	k := p.newSingle(ctx, key, nil, o, came)
	defer k.release()
	r := k.reader
	if o.typed.Query != nil && !o.direct {
		p.router.AwaitFills(ctx, key)
		k.check.Query = o.typed.Query
		r.fillsAhead = true
	}
	if !o.source {
		k.check.Guess(key)
	}
	if o.direct || k.check.WantsCopies || k.check.HasGuess() {
		k.ask([]*reader{r}, max(p.o.RequestTimeout-time.Since(came), p.o.RequestTimeout/2))
	} else {
		var first firstRead
		first.do(ctx, p, key, o)
		r.reply, r.err = first.result(ctx, p, key, o, k.came)
	}
	k.complete()
	return base.Result{Value: base.Value(r.value), Err: r.err}
}

// judge gives each hit a verdict. It checks the parts, and lets the caller decode the value.
func (k *call) judge(readers []*reader) {
	if k.o.typed == nil {
		return
	}
	k.hits = k.hits[:0]
	for _, r := range readers {
		r.verdict = deps.Hit{Key: r.key, Flags: r.reply.Flags, Data: r.reply.Value}
		if r.hasValue() {
			k.hits = append(k.hits, &r.verdict)
		}
	}
	k.check.Judge(k.ctx, k.hits)
	for _, r := range readers {
		h := &r.verdict
		if h.Cause != "" && !h.Keep && k.check.Source.HasQueries() {
			k.o.typed.Payoff.NoteChange(r.key, h.Part, r.waited)
		}
		switch {
		case h.Cause == "" && r.hasValue():
			k.decodeHit(r)
		case h.Part != "" && k.o.stale:
			_ = k.path.warnings.Warn(warning.StaleParts, r.kind, errors.New(h.Part+" has changed")) // the result is right, so even a strict client goes on
		}
	}
}

// yields reports whether the caller leaves a hit that it cannot use to another release.
func (k *call) yields(r *reader) bool {
	caller, ok := k.o.typed.Caller.(hook.Yielder)
	return ok && r.verdict.Cause == deps.Format && !r.reply.Stale && caller.Yields(r.place, &r.verdict)
}

func (r *reader) hasValue() bool {
	return r.reply.Status == Hit && !isNegative(r.reply.Value, r.reply.Flags)
}

func (k *call) decodeHit(r *reader) {
	switch err := k.o.typed.Caller.Decode(k.ctx, r.place, base.Value{Flags: r.reply.Flags, Data: r.reply.Value, Cached: true}); {
	case err == nil:
	case r.hasEnded():
		r.verdict.Skip(deps.Format)
	default:
		r.verdict.Reject(deps.Format)
	}
}

// decodeLoaded decodes the value of a read that a load has ended. If the reader has shared the load of another cache with the same
// name, it must load by itself.
func (k *call) decodeLoaded(r *reader) {
	if k.o.typed == nil || r.err != nil {
		return
	}
	v := base.Value(r.value)
	if out := r.result; out.by == r && !out.copied && out.decoded != nil { // it may share memory with the bytes
		v.Unshared = out.decoded
	}
	switch err := k.o.typed.Caller.Decode(k.ctx, r.place, v); {
	case err == nil:
	case r.event.Result == ReadShared && !r.hasEnded():
		r.done, r.reply, r.alone = false, LeaseResult{Status: UseSource}, true
		r.result, r.load, r.hit = nil, nil, nil
	default:
		r.end(ReadFailed, Value{}, err)
	}
}

// loaderFor returns the loader for some loads. The loader of a typed read records the parts.
func (k *call) loaderFor(loads ...*sharedLoad) base.Loader {
	if k.loader != nil {
		return k.loader
	}
	direct := !slices.ContainsFunc(loads, func(l *sharedLoad) bool { return !l.owner.direct || l.token != 0 })
	read := k.o.typed
	if !direct && len(loads) == 1 && read.Source.HasQueries() && deps.RecorderOf(k.ctx) == nil {
		direct = read.Payoff.WantsDirectLoad(loads[0].owner.key)
	}
	load, payoff := read.Caller.Loader(false), read.Payoff // the loader may outlive the read
	metered := func(ctx context.Context, keys []string) ([]base.Result, error) {
		ctx, meter := payoff.StartLoad(ctx, direct)
		results, err := load(ctx, keys)
		if err == nil {
			meter.Finish(keys)
		}
		return results, err
	}
	return read.Source.Recording(metered, k.check.Found())
}

// record accounts for a reader that is done. Inside a loader, its value becomes a part.
func (k *call) record(r *reader) {
	source := k.check.Source
	if source == nil {
		return
	}
	v, outer := (*base.Value)(&r.value), deps.RecorderOf(k.ctx)
	if r.err != nil {
		outer.Uncache()
		return
	}
	k.offerCopy(r)
	outer.Add(source, r.key, v)
	uncacheable := !v.Cached && k.path.uncacheable.has(r.key)
	if uncacheable || outer != nil && attemptOf(k.ctx).isAnnounced(k.path.writes, r.key) {
		outer.Uncache()
	}
	if !source.HasQueries() {
		return
	}
	switch {
	case v.IsHit():
		k.o.typed.Payoff.NoteHit(r.key)
	case r.event.Result == ReadLoaded:
		k.o.typed.Payoff.NoteLoad(r.key, v.Cached, uncacheable)
	}
}

// offerCopy passes the right to keep a hit to the caller of a reader that is done.
func (k *call) offerCopy(r *reader) {
	if r.event.Result != ReadHit {
		return
	}
	granted := local.NewCopy(&r.verdict, r.claim, r.reply.Version)
	if granted == nil {
		return
	}
	read := k.o.typed
	if read.Copies == nil {
		read.Copies = make(map[string]*local.Copy)
	}
	read.Copies[r.key] = granted
}
