package pgxcache

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// DB is a database whose tables a follower follows. It is safe for concurrent use. Create one, and share it.
type DB struct {
	pool    *pgxpool.Pool
	tracked *track.DB
}

// New returns the database of a pool, which must meet the conditions of [sqlcache.Postgres]. It does not connect.
func New(c *client.Client, pool *pgxpool.Pool, _ sqlcache.Options) *DB {
	if pool == nil {
		return new(DB)
	}
	return &DB{pool, track.New(c, connsOf(pool))}
}

// orEmpty lets a nil DB fail with an error.
func (db *DB) orEmpty() *DB { return cmp.Or(db, new(DB)) }

// Wait returns when the cached queries of all clients show every commit that was complete before the call, as [sqlcache.DB.Wait] does.
// While the cache or the follower is down, each call takes the follower's whole bound. The writes of a [Pool] do not wait that long.
func (db *DB) Wait(ctx context.Context) error { return db.orEmpty().tracked.Wait(ctx) }

// Conn runs the statements of a loader. The queries that sqlc generates for pgx/v5 take it as their DBTX. Like a pool, it runs each statement in a
// snapshot of its own, and takes a connection only until the rows are closed. It ends with the loader.
//
// The value is cached only if the loader calls nothing but Query and QueryRow. These also take pgx.NamedArgs, and pgx's options before the arguments.
type Conn interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
	SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults
	CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error)
}

// Load returns a loader for cache.New or cache.NewBatch, as [sqlcache.Load] does. Pass it to the cache as it is.
func Load[K, V any](db *DB, fn func(ctx context.Context, q Conn, id K) (V, error)) func(context.Context, K) (V, error) {
	loader := func(ctx context.Context, id K) (v V, err error) {
		err = db.orEmpty().tracked.Run(ctx, id, func(l *track.Load) error {
			v, err = fn(ctx, conn{l, db.pool}, id)
			return err
		})
		return v, err
	}
	deps.MarkLoader(loader)
	return loader
}
