package main

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/sqlcache"
)

// The figures of the connector, which is a part of the cached queries.
const (
	connectorHits      = "cached queries: hits of the connector"
	poolHits           = "cached queries: hits of the wrapped pool"
	connectorConfirmed = "cached queries: confirmed writes of the connector"
	claimedJobs        = "cached queries: reads after a claim on the bare pool"
)

// connectorWriter writes and reads through sqlcache.Connector and pgxcache.Wrap, and also writes with Update. A version
// is at once the floor for its writer, and for all others unless the writer has counted its barrier as late.
func connectorWriter(r *run, rng *rand.Rand) func() {
	ends := make(map[*app]*frontEnds)
	sites := make(map[*app]http.Handler)
	for _, a := range r.apps {
		f, err := openFrontEnds(a.client, r.postgres.DSN("postgres"))
		r.must(err)
		context.AfterFunc(r.ctx, f.close)
		ends[a] = f
		sites[a] = a.site("queries", func(ctx context.Context, row *row) ([]byte, error) { return f.read(ctx, int(row.id%cachedWays), row) })
	}
	hits := func(a *app) (n uint64) {
		for _, kind := range a.client.Stats().Kinds {
			if kind.Statement != "" {
				n += kind.Hits
			}
		}
		return n
	}
	read := func(a *app, row *row, own int64) {
		rd := beginRead(row)
		if own > rd.floor.version {
			rd.floor = bound{own, "its own write", time.Now()}
		}
		for way, figure := range [cachedWays]string{connectorHits, poolHits} {
			before := hits(a)
			if value, err := ends[a].read(r.ctx, way, row); err == nil {
				r.check(rd, value, [cachedWays]string{"the connector", "the wrapped pool"}[way])
			}
			if hits(a) > before {
				r.figures.add(figure, 1)
			}
		}
		if make(browser).visit(r, sites[a], rd) {
			r.figures.add(connectorsPages, 1)
		}
	}
	writeBeside := func(a *app, row *row, way int, eventual bool) { // so that barriers overlap and overtake
		ctx := r.ctx
		if eventual {
			ctx = sqlcache.Eventual(ctx)
		}
		written, _ := ends[a].increment(ctx, way, row)
		r.committed(written, "the connector")
		if !eventual {
			read(a, row, written[row.id])
		}
	}
	runJob := func(worker *app, row *row) { // no barrier follows its transaction, so only the claim protects it
		read(worker, row, 0)
		written, _ := increment(r.ctx, r.db, []int64{row.id})
		r.committed(written, "the transaction of a job")
		if claimed := ends[worker].claim(r.ctx, row); claimed > 0 {
			read(worker, row, claimed)
			r.figures.add(claimedJobs, 1)
		}
	}
	besideReaders := spinningReaders(r, rng)
	return func() {
		writer, changed := pick(rng, r.apps...), pick(rng, r.queried.rows...)
		r.readUntil(connectorHits, func() { read(writer, changed, 0) })
		r.readUntil(poolHits, func() { read(writer, changed, 0) })
		r.readUntil(connectorsPages, func() { read(writer, changed, 0) })
		var written versions
		var others sync.WaitGroup
		defer others.Wait()
		besideReaders(changed, func() {
			late := writer.client.Stats().Warnings["late write"]
			for i := range rng.IntN(4) {
				other, way := pick(rng, r.queried.rows...), rng.IntN(allWays)
				others.Go(func() { writeBeside(writer, other, way, i == 2) })
			}
			var err error
			written, err = ends[writer].increment(r.ctx, rng.IntN(allWays), changed)
			r.committed(written, "the connector")
			if err == nil && r.ctx.Err() == nil && writer.client.Stats().Warnings["late write"] == late {
				changed.raise(written[changed.id], "a confirmed barrier")
				r.figures.add(connectorConfirmed, 1)
			}
		})
		read(writer, changed, written[changed.id])
		read(pick(rng, r.apps...), changed, 0)
		for _, row := range r.queried.rows {
			read(pick(rng, r.apps...), row, 0)
		}
		runJob(pick(rng, r.apps...), changed)
	}
}
