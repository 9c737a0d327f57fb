package cache

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// GetMany returns the rows of many ids, and omits those that do not exist. With NewBatch, one call of the loader reads
// all rows that are not cached. After an error, the map still has the rows that could be read: a row that cannot be
// loaded does not affect the others.
func (c *Cache[K, V]) GetMany(ctx context.Context, ids []K) (map[K]V, error) {
	r := reading[K, V]{c: c, found: make(map[K]V, len(ids))}
	want := make([]wanted[K], 0, len(ids))
	for _, id := range ids {
		if key, err := c.key(id); err != nil {
			r.fail(err)
		} else {
			want = append(want, wanted[K]{key: key, id: id})
		}
	}
	r.readUnusable(ctx, r.read(ctx, want))
	return r.found, r.err
}

// getUnusable is Get after a hit that this release cannot use.
func (c *Cache[K, V]) getUnusable(ctx context.Context, w wanted[K], is layout) (V, error) {
	r := reading[K, V]{c: c, found: make(map[K]V, 1)}
	r.readUnusable(ctx, unusable[K]{is: {w}})
	value, ok := r.found[w.id]
	if r.err == nil && !ok {
		r.err = ErrNotFound
	}
	return value, r.err
}

// reading is one call of GetMany or getUnusable.
type reading[K comparable, V any] struct {
	c     *Cache[K, V]
	found map[K]V
	err   error // the first failure

	unstored []string // the keys that the last read has loaded, but not cached
}

// wanted is an id without a result.
type wanted[K comparable] struct {
	key string
	id  K
}

// unusable are ids whose cached values this release cannot use, by their layout.
type unusable[K comparable] map[layout][]wanted[K]

func (r *reading[K, V]) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// read reads ids, and returns those whose values it cannot use. It adds options to those of the cache.
func (r *reading[K, V]) read(ctx context.Context, want []wanted[K], options ...client.GetOption) unusable[K] {
	if len(want) == 0 {
		return nil
	}
	failed := make(map[string]error) // which the client does not return for a value that it was to refresh
	results, _ := r.c.client.GetMulti(ctx, keysOf(want), func(ctx context.Context, keys []string) (map[string]client.Value, error) {
		values, err := r.c.load(ctx, keys, idsOf(keys, want))
		if err != nil {
			for _, key := range keys {
				failed[key] = errorOf(err, key)
			}
		}
		return values, err
	}, append(slices.Clip(r.c.many), options...)...)
	var rest unusable[K]
	r.unstored = nil
	for _, w := range want {
		result := results[w.key]
		if result.Err != nil {
			if !errors.Is(result.Err, ErrNotFound) {
				r.fail(result.Err)
			}
			continue
		}
		if !result.Value.Cached {
			r.unstored = append(r.unstored, w.key)
		}
		value, is, err := decodeWithin[V](ctx, &r.c.settings, result.Value)
		switch is {
		case current:
			r.found[w.id] = value
		case undecided:
			r.fail(err)
		case outdated, ahead, otherType:
			if failed[w.key] != nil {
				r.fail(failed[w.key])
				continue
			}
			if rest == nil {
				rest = make(unusable[K])
			}
			rest[is] = append(rest[is], w)
		}
	}
	return rest
}

func keysOf[K comparable](want []wanted[K]) []string {
	keys := make([]string, len(want))
	for i, w := range want {
		keys[i] = w.key
	}
	return keys
}

// idsOf returns the ids of some of the wanted keys.
func idsOf[K comparable](keys []string, want []wanted[K]) []K {
	byKey := make(map[string]K, len(want))
	for _, w := range want {
		byKey[w.key] = w.id
	}
	ids := make([]K, len(keys))
	for i, key := range keys {
		ids[i] = byKey[key]
	}
	return ids
}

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
	for _, w := range rest[otherType] {
		_ = r.c.warn(warning.OtherType, errors.New(w.key)) // even a strict client must get through a deploy
	}
	bypass, replace := rest[ahead], append(rest[outdated], rest[otherType]...)
	end := time.Now().Add(maxWait)
	for pause := minPause; len(replace) > 0; pause = min(2*pause, maxPause) {
		rest = r.read(ctx, replace, client.WithRefreshIf(anyTTL, func(v client.Value) bool {
			_, is, _ := decodeWithin[V](ctx, &r.c.settings, v) // another reader may have replaced it meanwhile
			return is == outdated || is == otherType
		}))
		r.dropUnreplaced(ctx)
		bypass, replace = slices.Concat(bypass, rest[ahead], rest[otherType]), rest[outdated]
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
	values, failure := r.c.load(ctx, keys, idsOf(keys, want))
	for _, w := range want {
		if err := errorOf(failure, w.key); err != nil {
			r.fail(err)
		} else if value, is, err := decodeWithin[V](ctx, &r.c.settings, values[w.key]); is == current {
			r.found[w.id] = value
		} else {
			r.fail(err)
		}
	}
}

// dropUnreplaced drops the outdated values whose successors cannot be cached. Until they expire, all their readers would
// queue for the lease to replace them.
func (r *reading[K, V]) dropUnreplaced(ctx context.Context) {
	for _, key := range r.unstored {
		v, err := r.c.client.Peek(ctx, key)
		if err != nil {
			return
		}
		if v.Status != client.Hit {
			continue
		}
		if _, is, _ := decodeWithin[V](ctx, &r.c.settings, client.Value{Data: v.Value, Flags: v.Flags}); is == outdated {
			_ = r.c.client.Invalidate(ctx, key) // the next read finds out
		}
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
