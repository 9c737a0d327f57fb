package main

import (
	"context"
	"database/sql"
	"math/rand/v2"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// startDatabase starts PostgreSQL with the table item, and a replica.
func (r *run) startDatabase() {
	var err error
	// The settings limit its files during a run of hours.
	r.postgres, err = database.Postgres.Start("max_wal_size=64MB", "min_wal_size=32MB", "wal_level=logical",
		"wal_keep_size=64MB", "wal_retrieve_retry_interval=100ms")
	r.must(err)
	r.Cleanup(func() { r.stopDatabase(r.postgres) })
	r.db, r.fence, err = openDatabase(r.postgres.DSN("postgres"))
	r.must(err)
	r.Cleanup(func() { _ = r.db.Close() }) // the server is killed next
	_, err = r.db.ExecContext(r.ctx, "CREATE TABLE item (id bigint PRIMARY KEY, version bigint NOT NULL, followed_tag text) WITH (fillfactor = 40)")
	r.must(err)
	_, err = r.db.ExecContext(r.ctx, "INSERT INTO item SELECT unnest($1::bigint[]), 1", idsOf(r.table.all))
	r.must(err)
	r.startStandby()
}

func (r *run) stopDatabase(s *database.Server) {
	if err := s.Stop(); err != nil {
		r.failf("cannot remove a database: %v", err)
	}
}

func openDatabase(dsn string) (*sql.DB, *sqlfence.Fence, error) {
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		return nil, nil, err
	}
	db.SetMaxIdleConns(32)
	return db, sqlfence.Postgres(db, sqlfence.Options{LockTimeout: time.Second}), nil
}

// versions are those of some rows, by id.
type versions map[int64]int64

const incrementRows = "UPDATE item SET version = version + 1 WHERE id = ANY($1) RETURNING id, version"

// increment raises the versions of rows. Outside of a transaction, the result is committed.
func increment(ctx context.Context, tx sqlfence.Tx, ids []int64) (versions, error) {
	return scanVersions(tx.QueryContext(ctx, incrementRows, ids))
}

// load reads the versions of rows in a new snapshot, and tells the oracle.
func (r *run) load(ctx context.Context, tx sqlfence.Tx, rows ...*row) (versions, error) {
	var found versions
	var err error
	if r.mariaDB != nil && len(rows) > 0 && r.mariaDB.has[rows[0]] { // no load mixes families
		found, err = r.mariaDB.load(ctx, rows)
	} else {
		found, err = scanVersions(tx.QueryContext(ctx, "SELECT id, version FROM item WHERE id = ANY($1)", idsOf(rows)))
	}
	for id, version := range found {
		r.table.byID[id].sawCommitted(version, "a query of the database")
	}
	return found, err
}

// committed tells the oracle of a write whose commit the database has acknowledged.
func (r *run) committed(written versions, writer string) {
	for id, version := range written {
		row := r.table.byID[id]
		row.sawCommitted(version, writer)
		row.record("version %d is committed by %s", version, writer)
	}
}

// scanVersions returns no versions with an error: a statement sends its rows before it commits.
func scanVersions(rows *sql.Rows, err error) (versions, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	found := versions{}
	for rows.Next() {
		var id, version int64
		if err := rows.Scan(&id, &version); err != nil {
			return nil, err
		}
		found[id] = version
	}
	if err := rows.Err(); err != nil {
		return nil, err
	}
	return found, nil
}

// auditor reads the database directly, and so finds the commits that their writers never learn of.
func auditor(r *run, _ *rand.Rand) func() {
	return func() {
		if _, err := r.load(r.ctx, r.db, r.intent.rows...); err == nil {
			r.figures.add("audits of the database", 1)
		}
	}
}
