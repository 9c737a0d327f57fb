package main

import (
	"context"
	"database/sql"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client/sqlcache"
)

// The figures of the connector, which is a part of the cached queries.
const (
	connectorHits      = "cached queries: hits of the connector"
	connectorConfirmed = "cached queries: confirmed writes of the connector"
)

// connectorWriter writes and reads through sqlcache.Connector. A version is at once the floor for its writer, and for all others unless the writer
// has counted its barrier as late.
func connectorWriter(r *run, rng *rand.Rand) func() {
	config, err := pgx.ParseConfig(r.postgres.DSN("postgres"))
	r.must(err)
	dbs := make(map[*app]*sql.DB)
	sites := make(map[*app]http.Handler)
	query := func(ctx context.Context, db *sql.DB, row *row) ([]byte, error) {
		found, err := scanVersions(db.QueryContext(ctx, queriesOfARow[row.id%int64(len(queriesOfARow))], row.id))
		return row.value(found[row.id]), err
	}
	for _, a := range r.apps {
		db := sql.OpenDB(sqlcache.Connector(a.client, stdlib.GetConnector(*config), sqlcache.Options{}))
		context.AfterFunc(r.ctx, func() { _ = db.Close() })
		dbs[a] = db
		sites[a] = a.site("queries", func(ctx context.Context, row *row) ([]byte, error) { return query(ctx, db, row) })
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
		rd, before := beginRead(row), hits(a)
		if own > rd.floor.version {
			rd.floor = bound{own, "its own write", time.Now()}
		}
		if value, err := query(r.ctx, dbs[a], row); err == nil {
			r.check(rd, value, "the connector")
		}
		if hits(a) > before {
			r.figures.add(connectorHits, 1)
		}
		if make(browser).visit(r, sites[a], rd) {
			r.figures.add(connectorsPages, 1)
		}
	}
	writeBeside := func(a *app, row *row, eventual bool) { // so that barriers overlap and overtake
		ctx := r.ctx
		if eventual {
			ctx = sqlcache.Eventual(ctx)
		}
		written, _ := increment(ctx, dbs[a], []int64{row.id}) // after an error there are none
		r.committed(written, "the connector")
		if !eventual {
			read(a, row, written[row.id])
		}
	}
	besideReaders := spinningReaders(r, rng)
	return func() {
		writer, changed := pick(rng, r.apps...), pick(rng, r.queried.rows...)
		r.readUntil(connectorHits, func() { read(writer, changed, 0) })
		r.readUntil(connectorsPages, func() { read(writer, changed, 0) })
		var written versions
		var others sync.WaitGroup
		defer others.Wait()
		besideReaders(changed, func() {
			late := writer.client.Stats().Warnings["late write"]
			for i := range rng.IntN(4) {
				other := pick(rng, r.queried.rows...)
				others.Go(func() { writeBeside(writer, other, i == 2) })
			}
			written, err = increment(r.ctx, dbs[writer], []int64{changed.id})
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
	}
}
