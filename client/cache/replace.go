package cache

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/warning"
)

const (
	maxWait  = 5 * time.Second // for another reader that replaces a value
	minPause = 5 * time.Millisecond
	maxPause = 100 * time.Millisecond

	anyTTL = 100 * 365 * 24 * time.Hour // more than any value has left
)

// readUnusable reads ids whose cached values this release cannot use.
//
// An outdated value is replaced in its place: the reader that gets the lease to refresh it loads, and the others ask again
// until the new value is there. An invalidation would not do. A reader of the earlier release could miss then, and fill the
// earlier layout once more.
//
// Of two types neither is the newer, so they could replace each other for ever. A value of another type gets one attempt.
//
// The value of a later release stays. It is read from the database, and so are the values that were not replaced.
func (r *reading[K, V]) readUnusable(ctx context.Context, rest unusable[K]) {
	if rest == nil {
		return
	}
	if want := rest[changed]; len(want) > 0 {
		delete(rest, changed)
		rest = rest.with(r.replaceChanged(ctx, want))
	}
	for _, w := range rest[otherType] {
		_ = r.c.warn(warning.OtherType, errors.New(warning.WithoutID(w.key))) // even a strict client must get through a deploy
	}
	bypass, replace := slices.Concat(rest[ahead], rest[changed], rest[unconfirmed]), append(rest[outdated], rest[otherType]...)
	end := time.Now()
	if hook.ScopeOf(ctx) == nil { // the other reader may be waiting for a loader or write that has called
		end = end.Add(maxWait)
	}
	for pause := minPause; len(replace) > 0; pause = min(2*pause, maxPause) {
		rest = r.read(ctx, replace, client.WithRefreshIf(anyTTL, func(v client.Value) bool {
			_, is, _ := decodeWithin[V](ctx, &r.c.settings, v) // another reader may have replaced it meanwhile
			return is == outdated || is == otherType
		}))
		r.dropUnreplaced(ctx, func(v client.Value) bool {
			_, is, _ := decodeWithin[V](ctx, &r.c.settings, v)
			return is == outdated
		})
		bypass, replace = slices.Concat(bypass, rest[ahead], rest[changed], rest[unconfirmed], rest[otherType]), rest[outdated]
		if !time.Now().Before(end) {
			break
		}
		r.dropEndless(ctx, slices.Concat(replace, rest[otherType]))
		if len(replace) > 0 && !sleep(ctx, pause) {
			r.fail(ctx.Err())
			return
		}
	}
	for _, list := range r.read(ctx, append(bypass, replace...), client.FromSource()) {
		r.loadAlone(ctx, list)
	}
}

// loadAlone is for ids that have shared the load of another cache with the same name.
func (r *reading[K, V]) loadAlone(ctx context.Context, want []wanted[K]) {
	keys := slices.Compact(slices.Sorted(slices.Values(keysOf(want))))
	values, failure := r.c.load(hook.Enter(ctx), keys, idsOf(keys, want))
	for _, w := range want {
		if err := errorOf(failure, w.key); err != nil {
			r.fail(err)
		} else if value, is, err := r.c.accept(ctx, w.key, new(values[w.key]), nil); is == current {
			r.found[w.id] = value
		} else {
			r.fail(err)
		}
	}
}

// dropUnreplaced drops the old values whose successors cannot be cached. Until they expire, all their readers would
// queue for the lease to replace them.
func (r *reading[K, V]) dropUnreplaced(ctx context.Context, isOld func(client.Value) bool) {
	var old []string
	for i, v := range peekAt(ctx, hook.Of(r.c.client), r.unstored) {
		if v.Hit && isOld(client.Value{Data: v.Data, Flags: v.Flags, Cached: true}) {
			old = append(old, r.unstored[i])
		}
	}
	if len(old) > 0 {
		_ = r.c.client.Invalidate(ctx, old...) // the next read finds out
	}
}

// dropEndless drops the values without a time to live, which nobody can refresh. Another program has stored them.
func (r *reading[K, V]) dropEndless(ctx context.Context, list []wanted[K]) {
	for _, w := range list {
		if v, err := r.c.client.Peek(ctx, w.key); err == nil && v.Status == client.Hit && v.TTL == client.NoExpiry {
			_ = r.c.client.Invalidate(ctx, w.key) // the next read finds out
		}
	}
}

// sleep waits for d. It returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// replaceChanged reads ids whose values have a changed part, and returns those that are still unusable. The reader that gets the
// lease to refresh a value loads it, and the others wait for that one load. An invalidation would void that lease.
func (r *reading[K, V]) replaceChanged(ctx context.Context, want []wanted[K]) unusable[K] {
	before := r.checked
	isChanged := func(v client.Value) bool { return before[string(partsToCheck(&v))] == changed }
	rest := r.read(ctx, want, client.WithRefreshIf(anyTTL, isChanged))
	r.dropUnreplaced(ctx, isChanged)
	if want = rest[changed]; len(want) == 0 {
		return rest
	}
	delete(rest, changed)
	awaitRefresh(ctx, hook.Of(r.c.client), keysOf(want))
	return rest.with(r.read(ctx, want))
}

// awaitRefresh returns when the loads have ended that are refreshing keys now.
func awaitRefresh(ctx context.Context, c hook.Client, keys []string) {
	began, versions := time.Now(), make(map[string]uint64)
	for pause := time.Millisecond; ; pause = min(pause+pause/2, maxPause) {
		var left []string
		for i, now := range peekAt(ctx, c, keys) {
			key := keys[i]
			versions[key] = cmp.Or(versions[key], now.Version)
			if now.Refreshing && now.Version == versions[key] && time.Since(began) < c.Patience(ctx, key) {
				left = append(left, key)
			}
		}
		if keys = left; len(keys) == 0 || !sleep(ctx, pause) {
			return
		}
	}
}

// peekAt returns the values of keys.
func peekAt(ctx context.Context, c hook.Client, keys []string) []hook.Peek {
	list := make([]hook.Peek, len(keys))
	for i, key := range keys {
		list[i].Key = key
	}
	c.PeekAll(ctx, list)
	return list
}
