package cache

import (
	"context"
	"errors"
	"slices"

	"github.com/leasecache/leasecache/client"
)

// GetMany returns the rows of many ids, and omits those that do not exist. With NewBatch, one call of the loader reads
// all rows that are not cached. After an error, the map still has the rows that could be read: a row that cannot be
// loaded does not affect the others.
func (c *Cache[K, V]) GetMany(ctx context.Context, ids []K) (map[K]V, error) {
	c.use.noteRead(c.keys.tenant)
	r := reading[K, V]{c: c, found: make(map[K]V, len(ids)), caller: recorderOf(ctx)}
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
func (c *Cache[K, V]) getUnusable(ctx context.Context, w wanted[K], is layout, checked verdicts) (V, error) {
	r := reading[K, V]{c: c, found: make(map[K]V, 1), caller: recorderOf(ctx), checked: checked}
	r.readUnusable(ctx, unusable[K]{is: {w}})
	value, ok := r.found[w.id]
	if r.err == nil && !ok {
		r.err = ErrNotFound
	}
	return value, r.err
}

// reading is one call of GetMany or getUnusable.
type reading[K comparable, V any] struct {
	c      *Cache[K, V]
	found  map[K]V
	err    error     // the first failure
	caller *recorder // nil outside of a loader

	checked  verdicts // by the last read
	unstored []string // the keys that the last read has loaded, but not cached
}

// wanted is an id without a result.
type wanted[K comparable] struct {
	key string
	id  K
}

// unusable are ids whose cached values this release cannot use, by their layout.
type unusable[K comparable] map[layout][]wanted[K]

func (u unusable[K]) with(more unusable[K]) unusable[K] {
	for is, list := range more {
		u[is] = append(u[is], list...)
	}
	return u
}

func (r *reading[K, V]) fail(err error) {
	if r.err == nil && err != nil {
		r.err = err
		r.caller.fail(nil)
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
	var lists [][]byte
	for _, result := range results {
		if list := partsToCheck(&result.Value); list != nil {
			lists = append(lists, list)
		}
	}
	r.unstored, r.checked = nil, r.c.checker.checkAll(ctx, lists)
	for _, w := range want {
		result := results[w.key]
		if result.Err != nil {
			if !errors.Is(result.Err, ErrNotFound) {
				r.fail(result.Err)
			}
			r.caller.fail(nil) // also for the negative entry of a low-level reader
			continue
		}
		if !result.Value.Cached {
			r.unstored = append(r.unstored, w.key)
		}
		value, is, err := r.c.accept(ctx, w.key, &result.Value, r.checked)
		switch is {
		case current:
			r.found[w.id] = value
		case undecided:
			r.fail(err)
		case outdated, ahead, otherType, changed, unconfirmed:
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
