package client

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/reserved"
)

// FreshnessOptions are the options of CheckFreshness. The default of each option is in brackets.
type FreshnessOptions struct {
	// Share is the fraction of the hits that may be compared [0.01].
	Share float64
	// Pause is the shortest time between two comparisons, each of which calls a loader once [1 s].
	Pause time.Duration
	// Grace is how long after a commit the cache may keep the old value [1 s]. A writer without an intent
	// invalidates only after its commit. If all writers use Update, no grace period is needed [negative: none].
	Grace time.Duration
	// Equal reports whether a cached value and a loaded one are the same, for loaders that may return different bytes
	// for the same rows [a typed cache compares the decoded values. Others compare the bytes, but not if the Flags differ, as
	// another release of the program may have encoded one of them].
	Equal func(cached, loaded Value) bool
}

// CheckFreshness begins to compare hits of Get and of sqlcache.Connector with the database, to measure whether the cache returns stale values. It
// finds writes that bypass the cache, and would find a fault of the cache. Observer.Freshness gets the results, and the
// log has the keys of stale values, at most one a minute.
//
// A comparison runs in the background, one at a time, and delays no caller. It calls the loader that was given to Get,
// with the values of its context, and perhaps after Get has returned. So that context must not be one that a
// framework reuses. Hits of GetMulti, of a Get inside a loader or a write function, and of a typed cache under gin's own context, are
// not compared. The connector repeats the query on a connection of its own.
func (c *Client) CheckFreshness(o FreshnessOptions) {
	o.Share = cmp.Or(o.Share, 0.01)
	setDefault(&o.Pause, time.Second)
	setDefault(&o.Grace, time.Second)
	f := &freshness{path: &c.reads, o: o, hits: make(chan sampledHit), old: make(map[string]oldValue)}
	if c.router.Go(f.run) {
		c.Observe(Observer{sampler: f})
	}
}

// freshness compares hits with the database.
//
//	1: read the cache, which returns v1 as version 7. 2: read the primary in a new snapshot, which has v2.
//	3: read the cache again. v1 is old only if its version is still 7.
//
// A concurrent update cannot make v1 look old. Its intent is open from before its commit until after it, so if 2 has
// seen the commit, the update
//
//	has ended before 1: then v1 was loaded after it, and has the change.
//	is open at 1: the key is quarantined, and 1 finds no value.
//	has begun after 1, and ended before 3: version 7 never returns.
//	is open at 3: 3 finds no value.
//
// A writer without an intent invalidates the key after its commit, and until then the cache may return version 7. So 3
// comes later than 2 by Options.Grace.
type freshness struct {
	path *readPath
	o    FreshnessOptions
	hits chan sampledHit // without room, so that a hit is compared at once or not at all
	idle atomic.Bool     // run waits for a hit. At other times, no hit pays for the copies of its key and id

	// Used by one comparison after the other.
	old    map[string]oldValue // by key
	logged loglimit.Limiter
}

// sampledHit is a hit that is to be compared.
type sampledHit struct {
	ctx    context.Context
	key    string
	load   base.Loader     // nil if the hit cannot be compared
	same   hook.Comparison // nil if its bytes count
	copy   *local.Copy     // nil unless it came from the client's memory
	source *deps.Source    // of the copy
}

// oldValue is a value that differed from the database.
type oldValue struct {
	version uint64
	since   time.Time // when the database certainly had another one
}

const (
	maxOldValues   = 1000             // that are remembered
	comparisonTime = 10 * time.Second // of the loader, at most
)

// sampler returns the check that wants to compare a hit, or nil. Inside a write function, or another loader, the loader may use a transaction that
// ends with it. The identity of the database is no value of the program.
func (p *readPath) sampler(ctx context.Context, key string) *freshness {
	if list := p.observers.Load(); list != nil {
		for i := range *list {
			if f := (*list)[i].sampler; f != nil && f.idle.Load() && rand.Float64() < f.o.Share && scope.Of(ctx) == nil && !reserved.NamesDatabase(key) {
				return f
			}
		}
	}
	return nil
}

// laterLoader returns the loader of a low-level or a typed read for a comparison, or nil.
func laterLoader(lowLevel base.Loader, typed *hook.Read) base.Loader {
	if typed == nil {
		return lowLevel
	}
	load := typed.Caller.Loader(true)
	if load == nil {
		return nil
	}
	payoff := typed.Payoff
	return typed.Source.Recording(func(ctx context.Context, keys []string) ([]base.Result, error) {
		ctx, _ = payoff.StartLoad(ctx, false) // the costs of a comparison do not count
		return load(ctx, keys)
	}, nil)
}

// comparisonOf returns how the caller of a typed read compares values, or nil. The read may be nil.
func comparisonOf(typed *hook.Read) hook.Comparison {
	if typed != nil {
		if caller, ok := typed.Caller.(hook.Comparer); ok {
			return caller.Comparer()
		}
	}
	return nil
}

func (f *freshness) offer(h sampledHit) {
	if h.load == nil {
		return
	}
	h.key = strings.Clone(h.key)
	select {
	case f.hits <- h:
	default:
	}
}

// run makes one comparison after the other. At the end of the client it does not wait for a loader, as Close
// does not.
func (f *freshness) run() {
	closed := f.path.router.Context()
	for nap.Sleep(closed, f.o.Pause) == nil {
		f.idle.Store(true)
		select {
		case h := <-f.hits:
			f.idle.Store(false)
			done := make(chan struct{})
			go func() {
				defer close(done)
				f.compare(h)
			}()
			select {
			case <-done:
			case <-closed.Done():
			}
		case <-closed.Done():
		}
	}
}

// compare makes the three steps. It reports nothing if the value has changed meanwhile, or if a step fails.
func (f *freshness) compare(h sampledHit) {
	p := f.path
	first, err := f.read(h)
	if err != nil || first.Status != Hit {
		return
	}
	loaded, err := f.load(h)
	if isFailure(err) {
		return
	}
	equal, certain := f.equal(first, loaded, err == nil, h.same)
	if !certain {
		return
	}
	known := f.old[h.key]
	delete(f.old, h.key)
	if equal {
		p.observers.Load().freshness(h.ctx, h.key, 0)
		return
	}
	if known.version != first.Version {
		known = oldValue{version: first.Version, since: time.Now()}
	}
	if nap.Sleep(p.router.Context(), time.Until(known.since.Add(f.o.Grace))) != nil {
		return
	}
	again, err := f.read(h)
	if err != nil || again.Status != Hit || again.Version != first.Version {
		return
	}
	if len(f.old) == maxOldValues {
		clear(f.old)
	}
	f.old[h.key] = known
	staleFor := max(time.Since(known.since), 1)
	p.observers.Load().freshness(h.ctx, h.key, staleFor)
	if omitted, ok := f.logged.Allow(time.Now()); ok {
		p.o.Logger.Warn("leasecache: the cache has an older value than the database; a write may have bypassed the client",
			"key", warning.WithoutID(h.key), "stale_for", staleFor, omitted)
	}
}

// read returns what a reader would get from the place of the hit. A copy has no parts.
func (f *freshness) read(h sampledHit) (LeaseResult, error) {
	p, ctx := f.path, f.path.router.Context()
	if h.copy == nil {
		return p.peek(ctx, h.key)
	}
	if h.source.HasQueries() {
		p.checker.ReadMarkers(ctx) // it renews the copy of the announcement
	}
	if !p.memory.Confirms(ctx, h.source, h.copy, time.Now()) {
		return LeaseResult{Status: Empty}, nil
	}
	flags, data := h.copy.Value.Stored()
	return LeaseResult{Status: Hit, Value: []byte(data), Flags: flags, Version: h.copy.Version}, nil
}

// load calls the loader as a read does that misses, but never takes the result of another reader, which may come from the
// cache. A panic of the loader is an error like others, as no caller waits for it.
func (f *freshness) load(h sampledHit) (v Value, err error) {
	err = errNotReturned
	defer func() { _ = recover() }() // loadInBackground has logged it
	ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), comparisonTime)
	defer cancel()
	defer context.AfterFunc(f.path.router.Context(), cancel)()
	k := &call{path: f.path, ctx: ctx, came: time.Now(), loader: h.load}
	r := k.begin(&reader{alone: true}, h.key)
	k.load(r, MissBypassed, nil)
	k.await(r)
	return r.value, r.err
}

// equal compares what the cache and the database have. Without found, the database has no value.
func (f *freshness) equal(hit LeaseResult, loaded Value, found bool, same hook.Comparison) (equal, certain bool) {
	var partsThen, partsNow []byte
	partsThen, hit.Flags, hit.Value = reserved.SplitParts(hit.Flags, hit.Value)
	partsNow, loaded.Flags, loaded.Data = reserved.SplitParts(loaded.Flags, loaded.Data)
	negative := isNegative(hit.Value, hit.Flags)
	switch {
	case loaded.Unshared != nil, partsThen != nil && !bytes.Equal(partsThen, partsNow): // a value whose parts have changed is not served
		return false, false
	case negative || !found:
		return negative && !found, true
	case f.o.Equal != nil:
		return f.o.Equal(Value{Data: hit.Value, Flags: hit.Flags, Cached: true}, loaded), true
	case same != nil:
		return same(base.Value{Data: hit.Value, Flags: hit.Flags}, base.Value(loaded))
	case hit.Flags != loaded.Flags:
		// An empty value may stand for a missing row, as in package cache, whatever its flags are.
		return false, len(hit.Value) == 0 || len(loaded.Data) == 0
	}
	return bytes.Equal(hit.Value, loaded.Data), true
}
