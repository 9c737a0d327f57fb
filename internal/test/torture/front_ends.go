package main

import (
	"context"
	"database/sql"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
)

// frontEnds are the two forms of the connector in one program. What one has written, the other must read.
type frontEnds struct {
	db   *sql.DB
	bare *pgxpool.Pool
	pool *pgxcache.Pool

	client *client.Client
	fence  *pgxfence.Fence // on the bare pool
}

// The ways in which a program with connectors sends a statement. Only the first two are cached.
const (
	throughSQL = iota
	throughPool
	inPoolTransaction
	inPoolBatch
	inUpdate

	cachedWays, allWays = throughPool + 1, inUpdate + 1
)

func openFrontEnds(c *client.Client, dsn string) (*frontEnds, error) {
	config, err := pgxpool.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	bare, err := pgxpool.NewWithConfig(context.Background(), pgxcache.Watch(config))
	if err != nil {
		return nil, err
	}
	f := &frontEnds{bare: bare, client: c, fence: pgxfence.New(bare, sqlfence.Options{})}
	f.db = sql.OpenDB(sqlcache.Connector(c, stdlib.GetConnector(*config.ConnConfig), sqlcache.Options{}))
	f.pool, err = pgxcache.Wrap(c, bare, sqlcache.Options{})
	return f, err
}

func (f *frontEnds) close() {
	_ = f.db.Close()
	f.pool.Close()
	f.bare.Close()
}

// read runs one of the queries of a row.
func (f *frontEnds) read(ctx context.Context, way int, row *row) ([]byte, error) {
	found, err := f.run(ctx, way, queriesOfARow[row.id%int64(len(queriesOfARow))], row.id)
	return row.value(found[row.id]), err
}

// claim locks a row on the bare pool, as a job queue does, and returns the version that it has found, or 0.
func (f *frontEnds) claim(ctx context.Context, row *row) (version int64) {
	const text = "SELECT version FROM item WHERE id = $1 FOR UPDATE SKIP LOCKED"
	if f.bare.QueryRow(ctx, text, row.id).Scan(&version) != nil {
		return 0
	}
	return version
}

// increment returns no versions after an error.
func (f *frontEnds) increment(ctx context.Context, way int, row *row) (versions, error) {
	return f.run(ctx, way, incrementRows, []int64{row.id})
}

func (f *frontEnds) run(ctx context.Context, way int, statement string, arg any) (_ versions, err error) {
	found := versions{}
	collect := func(rows pgx.Rows, _ error) error { // the rows have that error
		var id, version int64
		_, err := pgx.ForEachRow(rows, []any{&id, &version}, func() error {
			found[id] = version
			return nil
		})
		return err
	}
	switch way {
	case throughSQL:
		return scanVersions(f.db.QueryContext(ctx, statement, arg))
	case throughPool:
		err = collect(f.pool.Query(ctx, statement, arg))
	case inPoolTransaction:
		err = pgx.BeginFunc(ctx, f.pool, func(tx pgx.Tx) error { return collect(tx.Query(ctx, statement, arg)) })
	case inPoolBatch:
		var batch pgx.Batch
		batch.Queue(statement, arg)
		results := f.pool.SendBatch(ctx, &batch)
		err = errors.Join(collect(results.Query()), results.Close())
	case inUpdate:
		write := f.fence.Write(func(ctx context.Context, tx pgx.Tx) error { return collect(tx.Query(ctx, statement, arg)) })
		err = f.client.Update(ctx, []string{"beside-the-connector"}, write)
	}
	if err != nil {
		return nil, err
	}
	return found, nil
}
