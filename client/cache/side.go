package cache

import (
	"context"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/local"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/keyformat"
	"github.com/leasecache/leasecache/internal/reserved"
)

// Two releases with different formats share a key like this. The one that fills it first has it. The other yields, and keeps its value
// under a side key, with that fill as a part; see deps.Recorder.ReadAnchors. So whatever removes the key's value ends both, and
// writers know nothing of side keys. When one release is left, it gets the key after the next write or expiry, or after maxYield.

// sideLease is short, because no write ends the lease of a killed instance on a side key. A load extends it.
const sideLease = time.Second

// read gets a result for each key, from the key itself or from its side key.
func (r *reading[K, V]) read(ctx context.Context) {
	if known := r.c.use.recentYields(); known == nil || r.Alone || r.Plan == admission.Bypass || !r.readKnownSides(ctx, known) {
		r.readKeys(ctx)
	}
}

// readKeys asks for the keys themselves, and then for the side keys of those that another release has.
func (r *reading[K, V]) readKeys(ctx context.Context) {
	known := r.c.source.KnownStatements()
	hook.Of(r.c.client).Read(ctx, &r.Read)
	if r.yielded == nil {
		return
	}
	if r.c.source.KnownStatements() > known {
		r.readKeysAgain(ctx, r.yielded)
		return
	}
	suffix := r.c.sideSuffix()
	sides := r.some(r.yielded, func(place int) string { return r.Keys[place] + suffix })
	sides.Stale, sides.Refresh, sides.Lease = false, 0, sideLease
	// A key that a write function has announced has no intent yet, so its value is still an anchor:
	//
	//	V11. 1: W writes v1, and announces it. 2: its loader finds the transaction in its context, and fills v1 beside the key. 3: W crashes.
	if scope.Of(ctx).IsInWrite() {
		sides.Plan = admission.Peek
	}
	hook.Of(r.c.client).Read(ctx, &sides.Read)
	for i, side := range sides.Keys {
		r.c.use.noteSide(side, sides.Results[i].Value.IsHit(), known)
	}
	r.takeResults(ctx, r.yielded, sides)
}

// readKnownSides reads those keys from their side keys that had a hit there last time, which spares the request for the other
// release's value. It returns false if there are none. A miss goes back to its key, which may be free by now.
func (r *reading[K, V]) readKnownSides(ctx context.Context, known *yields) bool {
	suffix, keys, all := r.c.sideSuffix(), slices.Clone(r.Keys), make([]int, len(r.Keys))
	for place, key := range r.Keys {
		all[place] = place
		if known.hasSideValue(key+suffix, r.c.source.KnownStatements()) {
			keys[place] += suffix
		}
	}
	if slices.Equal(keys, r.Keys) {
		return false
	}
	hits := r.some(all, func(place int) string { return keys[place] })
	hits.Stale, hits.Refresh, hits.OnlyHit, hits.Plan = false, 0, true, admission.Peek
	hook.Of(r.c.client).Read(ctx, &hits.Read)
	for place, side := range keys {
		if side != r.Keys[place] && hits.Results[place].Err != nil {
			r.c.use.noteSide(side, false, 0)
		}
	}
	r.takeResults(ctx, all, hits)
	if missed := slices.DeleteFunc(all, func(place int) bool { return r.Results[place].Err != hook.ErrMiss }); len(missed) > 0 {
		r.readKeysAgain(ctx, missed)
	}
	return true
}

func (r *reading[K, V]) readKeysAgain(ctx context.Context, places []int) {
	again := r.some(places, func(place int) string { return r.Keys[place] })
	again.readKeys(ctx)
	r.takeResults(ctx, places, again)
}

// Yields implements hook.Yielder.
func (r *reading[K, V]) Yields(place int, h *deps.Hit) bool {
	_, isSide := reserved.MainKey(h.Key)
	if isSide || r.OnlyHit || len(h.Key)+reserved.SideLength > keyformat.MaxKey || !h.IsOfOtherRelease && !r.c.isOtherFormat(h) {
		return false
	}
	if r.c.use.hasYieldedTooLong(h.Key + r.c.sideSuffix()) {
		h.Reject(deps.Format)
		return false
	}
	r.yielded = append(r.yielded, place)
	return true
}

// isOtherFormat reports whether another typed cache has stored a value. Other programs' values and damaged ones are replaced.
func (s *settings) isOtherFormat(h *deps.Hit) bool {
	_, flags, _ := reserved.SplitParts(h.Flags, h.Data)
	flags &^= reserved.FlagCompressed
	isTyped := flags&reserved.CacheFlags != 0 && flags&reserved.FlagParts == 0 // a damaged list cannot be split off
	return isTyped && !s.acceptsValue(flags) && !s.acceptsMissing(flags)
}

func (c *Cache[K, V]) sideSuffix() string { return c.source.SideSuffix(c.flags(c.fingerprints.own)) }

// some returns a reading like this one for some of its places.
func (r *reading[K, V]) some(places []int, keyOf func(place int) string) *reading[K, V] {
	s := &reading[K, V]{Read: r.Read, c: r.c, isReused: r.isReused, decoded: make([]decoded[V], len(places))}
	s.Caller, s.Keys, s.Results, s.Copies = s, nil, make([]base.Result, len(places)), nil
	for _, place := range places {
		s.Keys, s.ids = append(s.Keys, keyOf(place)), append(s.ids, r.ids[place])
	}
	return s
}

// takeResults copies the results of a partial reading s to their places in r.
func (r *reading[K, V]) takeResults(ctx context.Context, places []int, s *reading[K, V]) {
	for i, place := range places {
		r.Results[place], r.decoded[place] = s.Results[i], s.decoded[i]
		if granted := s.Copies[s.Keys[i]]; granted != nil {
			if r.Copies == nil {
				r.Copies = make(map[string]*local.Copy)
			}
			r.Copies[r.Keys[place]] = granted
		}
		if s.Keys[i] == r.Keys[place] {
			continue
		}
		if s.Results[i].Value.IsHit() {
			r.c.use.payoff.NoteSideHit()
		}
		if scope.Of(ctx).IsInWrite() { // as for an announced key, no value may be made from it
			deps.RecorderOf(ctx).Uncache()
		}
	}
}
