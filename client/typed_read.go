package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/compound"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// The reads of typed caches and of the connector. They take the way of Get and GetMulti, with the further steps in this file.

// Read implements hook.Client.
func (h hooks) Read(ctx context.Context, read *hook.Read) {
	c, plan, came := h.c, read.Plan, time.Now()
	if read.InMemory && c.serveFromMemory(ctx, read, came) {
		return
	}
	if plan == compound.Undecided {
		plan = read.Source.Plan(ctx, read.Keys...)
	}
	o := c.getOptions(nil)
	o.typed, o.kind, o.refresh, o.stale = read, read.Source.Name, read.Refresh, read.Stale
	o.direct, o.source = plan != compound.Fill, plan == compound.Bypass
	o.maxWait = min(o.maxWait, cmp.Or(read.MaxWait, maxLength), cmp.Or(read.Timeout, maxLength))
	if len(read.Keys) == 1 {
		read.Results[0] = c.getTyped(ctx, read.Keys[0], &o, came)
		return
	}
	results, _ := c.getMulti(ctx, read.Keys, nil, &o)
	for i, key := range read.Keys {
		read.Results[i] = compound.Result{Value: compound.Value(results[key].Value), Err: results[key].Err}
	}
}

func (c *Client) serveFromMemory(ctx context.Context, read *hook.Read, came time.Time) bool {
	key, source := read.Keys[0], read.Source
	kept := c.parts.Memory.Find(ctx, source, key, came)
	if kept == nil {
		return false
	}
	read.Decoded = kept.Decoded
	source.NoteHit(key)
	if f := c.sampler(ctx, key); f != nil {
		f.offer(sampledHit{ctx: ctx, key: key, load: laterLoader(nil, read), inMemory: source})
	}
	c.countCopy(ctx, source.Name, c.stats.kinds.of(source.Name))
	return true
}

func (c *Client) getTyped(ctx context.Context, key string, o *getOptions, came time.Time) compound.Result {
	k := c.newSingle(ctx, key, nil, o, came)
	defer k.release()
	r, mark := &k.reader, c.parts.Memory.Mark()
	if !o.source {
		k.check.Guess(key)
	}
	if o.direct || o.typed.InMemory || k.check.HasGuess() {
		k.ask([]*reader{r}, max(c.o.RequestTimeout-time.Since(came), c.o.RequestTimeout/2))
	} else {
		var first firstRead
		first.do(ctx, c, key, o)
		r.reply, r.err = first.result(ctx, c, key, o, k.came)
	}
	k.complete()
	if left := r.reply.TTL - time.Second; o.typed.InMemory && r.event.Result == ReadHit && r.err == nil && left > 0 { // the node rounds the time up
		c.parts.Memory.Keep(&r.verdict, o.typed.Decoded, r.reply.Version, mark, came.Add(left))
	} else if o.typed.InMemory {
		c.parts.Memory.Forget(key)
	}
	return compound.Result{Value: compound.Value(r.value), Err: r.err}
}

// judge gives each hit a verdict. It checks the parts, and lets the caller decode the value.
func (k *call) judge(readers []*reader) {
	if k.o.typed == nil {
		return
	}
	k.hits = k.hits[:0]
	for _, r := range readers {
		r.verdict = compound.Hit{Key: r.key, Flags: r.reply.Flags, Data: r.reply.Value, Waited: r.waited}
		if r.hasValue() {
			k.hits = append(k.hits, &r.verdict)
		}
	}
	k.check.Judge(k.ctx, k.hits)
	for _, r := range readers {
		switch h := &r.verdict; {
		case h.Cause == "" && r.hasValue():
			k.decodeHit(r)
		case h.Part != "" && k.o.stale:
			_ = k.c.warnings.Warn(warning.StaleParts, r.kind, errors.New(h.Part+" has changed")) // the result is right, so even a strict client goes on
		}
	}
}

func (r *reader) hasValue() bool {
	return r.reply.Status == Hit && !isNegative(r.reply.Value, r.reply.Flags)
}

func (k *call) decodeHit(r *reader) {
	switch err := k.o.typed.Caller.Decode(k.ctx, r.key, compound.Value{Flags: r.reply.Flags, Data: r.reply.Value, Cached: true}); {
	case err == nil:
	case k.ctx.Err() != nil:
		r.verdict.Skip(compound.Format)
	default:
		r.verdict.Reject(compound.Format)
		r.impatient = err == hook.ErrRival
	}
}

// decodeLoaded follows the end of a read by a load. If the reader has shared the load of another cache with the same name, it must load by itself.
func (k *call) decodeLoaded(r *reader) {
	if k.o.typed == nil || r.err != nil {
		return
	}
	switch err := k.o.typed.Caller.Decode(k.ctx, r.key, compound.Value(r.value)); {
	case err == nil:
	case r.event.Result == ReadShared && k.ctx.Err() == nil:
		r.done, r.reply, r.alone = false, LeaseResult{Status: UseSource}, true
		r.result, r.load, r.hit = nil, nil, nil
	default:
		r.end(ReadFailed, Value{}, err)
	}
}

// loaderFor returns the loader for some loads. The loader of a typed read records the parts.
func (k *call) loaderFor(loads ...*sharedLoad) compound.Loader {
	if k.loader != nil {
		return k.loader
	}
	direct := !slices.ContainsFunc(loads, func(l *sharedLoad) bool { return !l.owner.direct || l.token != 0 })
	return compound.Load{Source: k.check.Source, Loader: k.o.typed.Caller.Loader(false), Direct: direct, Checked: k.check.Found()}.Run
}

// record takes a reader that is done. Inside a loader, its value becomes a part.
func (k *call) record(r *reader) {
	source := k.check.Source
	if source == nil {
		return
	}
	v, outer := (*compound.Value)(&r.value), compound.RecorderOf(k.ctx)
	if r.err != nil {
		outer.Uncache()
		return
	}
	outer.Add(source, r.key, v)
	uncacheable := !v.Cached && k.c.uncacheable.has(r.key)
	if uncacheable {
		outer.Uncache()
	}
	switch {
	case v.IsHit():
		source.NoteHit(r.key)
	case r.event.Result == ReadLoaded:
		source.NoteLoad(r.key, v.Cached, uncacheable)
	}
}
