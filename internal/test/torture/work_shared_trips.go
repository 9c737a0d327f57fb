package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
)

const (
	sharedTrips    = "shared trips"
	loadsInCompany = "loads that shared a trip"
	mixedLoads     = "loads that followed another statement in their trip"
	tableRewrites  = "rewrites of a table"
	// migratedRowQuery leaves a local setting, and hides its row from a load that finds one, as row security would.
	migratedRowQuery = `SELECT id, version, set_config('torture.reader', id::text, true) FROM migrated
		WHERE id = $1 AND (SELECT coalesce(current_setting('torture.reader', true), '') = '')`
)

// sharedTripper lets many callers each write a row, invalidate it and read it again, through so few connections that their loads
// share trips. In some rounds, a rewrite of the table takes the place of the writes.
func sharedTripper(r *run, rng *rand.Rand) func() {
	_, err := r.db.ExecContext(r.ctx, "CREATE TABLE migrated (id bigint PRIMARY KEY, version bigint NOT NULL)")
	r.must(err)
	_, err = r.db.ExecContext(r.ctx, "INSERT INTO migrated SELECT unnest($1::bigint[]), 1", idsOf(r.migrated.rows))
	r.must(err)
	caches := r.migratedCaches()
	return func() {
		var callers sync.WaitGroup
		defer callers.Wait()
		migrates := rng.IntN(4) == 0
		if migrates {
			commit := r.beginRewrite()
			defer commit()
		}
		for i, row := range r.migrated.rows {
			delay := between(rng, 0, 15*time.Millisecond)
			callers.Go(func() {
				r.sleep(delay)
				if !migrates {
					r.writeMigrated(row)
				}
				r.reloadMigrated(caches[i%len(caches)], row)
			})
		}
		r.sleep(between(rng, 10*time.Millisecond, 100*time.Millisecond))
	}
}

// tripConn counts the rows of each round trip.
type tripConn struct {
	net.Conn
	rows      atomic.Int64
	statement atomic.Int64 // of the last one
}

func (c *tripConn) Write(b []byte) (int, error) {
	c.rows.Store(0)
	return c.Conn.Write(b)
}

// migratedCaches returns three caches with Query, which have two statements, and one with Load.
func (r *run) migratedCaches() []*cache.Cache[int64, []byte] {
	pool := func(dsn string) *pgxpool.Pool {
		config, err := pgxpool.ParseConfig(dsn + "&pool_max_conns=3")
		r.must(err)
		dial := config.ConnConfig.DialFunc
		config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
			nc, err := dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return &tripConn{Conn: nc}, nil
		}
		pool, err := pgxpool.NewWithConfig(r.ctx, config)
		r.must(err)
		r.Cleanup(pool.Close)
		return pool
	}
	fence := pgxfence.New(pool(r.postgres.DSN("postgres")), sqlfence.Options{LockTimeout: time.Second})
	fence.UseReplicas(pool(r.standby.server.Load().DSNThrough(r.standby.proxy, "postgres")))
	c, err := client.New(clientOptions(r.listen[:], fence))
	r.must(err)
	r.Cleanup(func() { _ = c.Close() }) // the nodes are killed next

	scanOf := func(statement int64) pgx.RowToFunc[[]byte] {
		return func(row pgx.CollectableRow) ([]byte, error) {
			var id, version int64
			if err := row.Scan(&id, &version, nil); err != nil {
				return nil, err
			}
			conn := row.(pgx.Rows).Conn().PgConn().Conn().(*tripConn)
			before := conn.statement.Swap(statement)
			if conn.rows.Add(1) > 1 {
				r.figures.add(loadsInCompany, 1)
				if before != statement {
					r.figures.add(mixedLoads, 1)
				}
			}
			return r.table.byID[id].value(version), nil
		}
	}
	query := cache.New(c, r.migrated.name, pgxfence.Query[int64](fence, migratedRowQuery, scanOf(1)))
	other := cache.New(c, r.migrated.name, pgxfence.Query[int64](fence, migratedRowQuery+" AND version > 0", scanOf(2)))
	load := cache.New(c, r.migrated.name, pgxfence.Load(fence, func(ctx context.Context, tx pgx.Tx, id int64) ([]byte, error) {
		rows, _ := tx.Query(ctx, migratedRowQuery, id) // the rows have the error
		return pgx.CollectOneRow(rows, scanOf(3))
	}))
	return []*cache.Cache[int64, []byte]{query, other, query, load}
}

func (r *run) writeMigrated(row *row) {
	const update = "UPDATE migrated SET version = version + 1 WHERE id = $1 RETURNING id, version"
	written, err := scanVersions(r.db.QueryContext(r.ctx, update, row.id))
	if err == nil {
		r.committed(written, sharedTrips)
	}
}

func (r *run) reloadMigrated(rows *cache.Cache[int64, []byte], row *row) {
	invalidation := beginInvalidation(row)
	if rows.Invalidate(r.ctx, row.id) == nil {
		invalidation.acknowledged("Invalidate")
	}
	read := beginRead(row)
	value, err := rows.Get(r.ctx, row.id)
	if err == nil || errors.Is(err, cache.ErrNotFound) { // the oracle takes a missing row for a damaged value
		r.check(read, value, sharedTrips)
	}
}

func (r *run) beginRewrite() (commit func()) {
	tx, err := r.db.BeginTx(r.ctx, nil)
	if err != nil {
		return func() {}
	}
	// After an error, the commit fails.
	_, _ = tx.ExecContext(r.ctx, "ALTER TABLE migrated ALTER version TYPE bigint USING version + 0")
	return func() {
		if tx.Commit() == nil {
			r.figures.add(tableRewrites, 1)
		}
	}
}
