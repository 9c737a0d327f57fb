package main

import (
	"context"
	"math/rand/v2"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
)

// Two releases of a program share the keys of these rows. The apps are the new release. The old one lacks the field that writes change,
// so it always fills the same bytes.
const (
	newRelease = "a new release"
	sideHits   = "hits of side keys"

	updateOfNewField       = "Update of a new field"
	invalidationOfNewField = "Invalidate of a new field"
)

// readBesideOldRelease usually lets the old release have the key. It takes either client, which then has two caches of the kind.
func (r *run) readBesideOldRelease(rng *rand.Rand, row *row) {
	if rng.IntN(4) > 0 {
		old := cache.New(pick(rng, r.apps...).client, row.family.name, func(_ context.Context, id int64) (int64, error) { return id, nil })
		_, _ = old.Get(r.ctx, row.id) // it has nothing to check
	}
	a := pick(rng, r.apps...)
	hits := func() uint64 { return a.client.Stats().Kinds[row.family.name].SideHits }
	before := hits()
	a.readFrom(pick(rng, a.caches[row.family], a.caches[row.family], a.pages, a.books), newRelease, row)
	if hits() > before {
		r.figures.add(sideHits, 1)
	}
}

func releaseReader(r *run, rng *rand.Rand) func() {
	return func() { r.readBesideOldRelease(rng, pick(rng, pick(rng, r.deployedIntent, r.deployedLease).rows...)) }
}

func releaseWriter(r *run, rng *rand.Rand) func() {
	return func() {
		f := pick(rng, r.deployedIntent, r.deployedLease)
		values, changed := pick(rng, r.apps...).caches[f], pick(rng, f.rows...)
		if f.level == intentLevel {
			err := values.Update(r.ctx, changed.id, func(ctx context.Context, in client.Intents) error {
				err := r.incrementing(r.fence, []*row{changed}, updateOfNewField)(ctx, in)
				r.readBesideOldRelease(rng, changed)
				return err
			})
			r.countWrite(updateOfNewField, err == nil)
		} else {
			written, err := increment(r.ctx, r.db, []int64{changed.id})
			r.committed(written, "a writer of a new field")
			in := beginInvalidation(changed)
			r.countWrite(invalidationOfNewField, in.acknowledgedUnless(values.Invalidate(r.ctx, changed.id), invalidationOfNewField) && err == nil)
		}
		r.readBesideOldRelease(rng, changed)
	}
}
