package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/retain"
)

// ofMany is the loader as a base.Loader.
func (load Loader) ofMany(ctx context.Context, keys []string) ([]base.Result, error) {
	v, err := load(ctx, keys[0])
	v.Tags = retain.Strings(v.Tags) // other readers may get them after this call has returned
	return []base.Result{{Value: base.Value(v), Err: err}}, err
}

// single is a call for one key. Its memory is used again, and so is that of its reader after a hit.
type single struct {
	call
	reader *reader
}

var singles = sync.Pool{New: func() any { return &single{reader: new(reader)} }}

func (p *readPath) newSingle(ctx context.Context, key string, loader base.Loader, o *getOptions, came time.Time) *single {
	k := singles.Get().(*single)
	k.init(ctx, p, loader, o, came)
	k.isGet = o.typed == nil || !o.typed.InCaller
	k.begin(k.reader, key)
	return k
}

func (k *single) release() {
	if k.wake == nil {
		*k.reader = reader{}
	} else { // a load may still know the reader
		k.reader = new(reader)
	}
	clear(k.hits[:cap(k.hits)])
	k.call = call{hits: k.hits}
	singles.Put(k)
}

// resume continues a Get whose first reply was no simple hit.
func (k *single) resume(first *firstRead) {
	r := k.reader
	if k.o.source {
		r.reply, r.err = k.path.sourceResult(k.ctx)
	} else {
		r.reply, r.err = first.result(k.ctx, k.path, r.key, &k.o, k.came)
	}
	k.complete()
}

// complete leads the reader from its first reply to its result.
func (k *single) complete() {
	r := k.reader
	for !r.done {
		k.decide(r)
		if !r.done {
			k.await(r)
		}
	}
	if r.err == hook.ErrMiss {
		return
	}
	if isFailure(r.err) {
		base.AwaitTimer(k.ctx)
	}
	k.record(r)
	if f := k.path.sampler(k.ctx, r.key); f != nil && r.event.Result == ReadHit {
		f.offer(sampledHit{ctx: k.ctx, key: r.key, load: laterLoader(k.loader, k.o.typed), same: comparisonOf(k.o.typed)})
	}
	k.path.countRead(k.ctx, &r.event, k.came)
}

// await waits for the outcome of a reader, and runs its loader if no other load serves it.
func (k *call) await(r *reader) {
	p, ended := k.path, r.ctx.Done()
	var late <-chan time.Time
	for {
		out, own := p.shared.next(r)
		if out != nil {
			k.take(r)
			return
		}
		switch {
		case own != nil && (k.o.typed == nil || k.o.typed.InCaller):
			k.loadInCaller(k.ctx, own)
			continue
		case own != nil:
			go p.loadInBackground(own, k.loaderFor(own))
		case late == nil:
			late = time.After(time.Until(r.until))
		}
		select {
		case <-r.wake:
		case <-late:
		case <-ended:
			if p.shared.leave(r) {
				r.end(ReadFailed, Value{}, r.ctx.Err())
				return
			}
			ended = nil
		}
	}
}

// bypassAllowed returns nil if a read may go on without the cache after err, and otherwise the error of the read.
func (p *readPath) bypassAllowed(ctx context.Context, err error) error {
	switch ended := base.ContextErr(ctx); {
	case errors.Is(err, ErrClosed), errors.Is(err, ErrInvalid), ended != nil && errors.Is(err, ended):
		return err
	case ended != nil: // on a busy machine, the request's own timeout may have come just before
		return ended
	}
	p.stats.errors.Add(1)
	if p.o.RequireCache {
		return err
	}
	p.logDenied(err)
	return nil
}

var changedOptions = sync.Pool{New: func() any { return new(getOptions) }}

func (p *readPath) getOptions(opts []GetOption) getOptions {
	o := getOptions{lease: p.o.Lease, maxWait: p.o.MaxWait}
	if len(opts) > 0 {
		changed := changedOptions.Get().(*getOptions) // the compiler would move o to the heap
		*changed = o
		for _, opt := range opts {
			opt(changed)
		}
		o = *changed
		changedOptions.Put(changed)
	}
	o.maxWait = min(o.maxWait, maxLength)
	return o
}
