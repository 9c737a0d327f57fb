package main

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
)

// The workloads and figures of lists that depend on a generation.
const (
	listReader = "a list with a generation"
	listHits   = "hits of lists with a generation"

	updateGeneration     = "Update of a generation"
	invalidateGeneration = "Invalidate of a generation"
	invalidateAfterLeave = "InvalidateTag with an ended context, and Close"
)

// addLists makes a list of each row. The tag of its row only names its generation: no list has a tag, and no writer names a list.
func (a *app) addLists(load func(context.Context, int64) ([]byte, error), options ...cache.Option) {
	counted := func(ctx context.Context, id int64) ([]byte, error) {
		if loaded, ok := ctx.Value(loadedKey{}).(chan struct{}); ok && len(loaded) == 0 {
			loaded <- struct{}{}
		}
		return load(ctx, id)
	}
	a.groups = cache.NewGenerations(a.client, "group")
	a.lists = cache.New(a.client, "list", counted, options...).DependsOn(a.groups, func(id int64) []string {
		return []string{a.run.table.byID[id].tag}
	})
}

type loadedKey struct{}

func (r *run) readList(rng *rand.Rand, row *row) {
	rd, loaded := beginRead(row), make(chan struct{}, 1)
	value, err := pick(rng, r.apps...).lists.Get(context.WithValue(r.ctx, loadedKey{}, loaded), row.id)
	if err != nil {
		r.figures.add("errors: Get", 1)
		return
	}
	if len(loaded) == 0 {
		r.figures.add(listHits, 1)
	}
	r.check(rd, value, listReader)
}

func readerOfLists(r *run, rng *rand.Rand) func() {
	return func() { r.readList(rng, pick(rng, pick(rng, r.listedIntent, r.listedLease).rows...)) }
}

// generationWriter changes all rows of a generation, and names only that.
func generationWriter(r *run, rng *rand.Rand) func() {
	return func() {
		a, f := pick(rng, r.apps...), pick(rng, r.listedIntent, r.listedLease)
		rows := pick(rng, f.tags...)
		if f.level == intentLevel {
			err := a.groups.Update(r.ctx, rows[0].tag, func(ctx context.Context, in client.Intents) error {
				err := r.incrementing(r.fence, rows, updateGeneration)(ctx, in)
				r.readList(rng, pick(rng, rows...))
				return err
			})
			r.countWrite(updateGeneration, err == nil)
		} else {
			written, err := increment(r.ctx, r.db, idsOf(rows))
			r.committed(written, "a writer that then invalidates a generation")
			in := beginInvalidation(rows...)
			r.countWrite(invalidateGeneration, in.acknowledgedUnless(a.groups.Invalidate(r.ctx, rows[0].tag), invalidateGeneration) && err == nil)
		}
		r.readList(rng, pick(rng, rows...))
	}
}

// leavingWriter is a short program whose visitor has left. Only the result of Close acknowledges its invalidation.
func leavingWriter(r *run, rng *rand.Rand) func() {
	ended, cancel := context.WithDeadline(r.ctx, time.Time{})
	cancel()
	return func() {
		c, err := client.New(clientOptions(r.listen[:], nil))
		r.must(err)
		rows := oneTag(rng, r.lease).rows
		written, err := increment(r.ctx, r.db, idsOf(rows))
		r.committed(written, "a writer whose visitor has left")
		in := beginInvalidation(rows...)
		_ = cache.New[int64, []byte](c, r.lease.name, nil).InvalidateTag(ended, rows[0].tag)
		r.countWrite(invalidateAfterLeave, in.acknowledgedUnless(c.Close(), invalidateAfterLeave) && err == nil)
		r.readSome(rng, rows)
	}
}
