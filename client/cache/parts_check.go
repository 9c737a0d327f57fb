package cache

import (
	"cmp"
	"context"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// verdicts say of stored lists of parts whether they are current, changed or unconfirmed. They count only for the call that has
// checked them.
//
// Writers know nothing of this. Tags on the value would save the check, but are not safe:
//
//	1: W commits under an intent on the part. 2: it dies before it invalidates the tag. 3: the value stays old.
type verdicts map[string]layout

// partsToCheck returns the list of a hit that has parts, else nil.
func partsToCheck(v *client.Value) []byte {
	if v.Flags&reserved.FlagParts == 0 || !isHit(v) {
		return nil
	}
	list, _, _ := reserved.SplitParts(v.Flags, v.Data)
	return list
}

// checkParts compares lists with the cache, in one batch.
func checkParts(ctx context.Context, c *client.Client, lists ...[]byte) verdicts {
	if len(lists) == 0 {
		return nil
	}
	parsed, places := make(map[string]parts.List), make(map[string]int)
	var keys []string
	for _, list := range lists {
		if _, done := parsed[string(list)]; done { // the rows of a batch have the same one
			continue
		}
		all, _ := parts.Parse(list)
		parsed[string(list)] = all
		for key := range all {
			if _, known := places[key]; !known {
				places[key], keys = len(keys), append(keys, key)
			}
		}
	}
	found := hook.Of(c).PeekAll(ctx, keys)
	digests := make([]parts.Digest, len(found))
	for i, now := range found {
		digests[i] = parts.DigestOf(now.Flags, now.Data)
	}
	result := make(verdicts, len(parsed))
	for list, all := range parsed {
		is := current
		if all == nil { // damaged
			is = changed
		}
		for key, digest := range all {
			if i := places[key]; !found[i].Known {
				is = unconfirmed
			} else if !found[i].Hit || digests[i] != digest {
				is = changed // whatever the others are: the new value may not have the part that is in doubt
				break
			}
		}
		result[list] = is
	}
	return result
}

// accept decodes a value for the caller, and notes it as a part if that is a loader. checked must have its partsToCheck.
func (c *Cache[K, V]) accept(ctx context.Context, key string, v *client.Value, checked verdicts) (value V, is layout, err error) {
	if list := partsToCheck(v); list != nil && checked[string(list)] != current && !c.isAhead(*v) {
		return value, checked[string(list)], nil
	}
	if value, is, err = decodeWithin[V](ctx, &c.settings, *v); is == current || is == missing {
		recorderOf(ctx).add(c.client, key, v)
	}
	return value, is, err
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
		for i, now := range c.PeekAll(ctx, keys) {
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
