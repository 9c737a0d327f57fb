package sqlcache

import (
	"cmp"
	"context"
	"database/sql"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// DB is a database whose tables a follower follows. It is safe for concurrent use. Create one, and share it.
type DB struct {
	pool    *sql.DB
	tracked *track.DB
}

// Postgres returns the database of a pool with the driver of pgx or lib/pq. The pool must lead to the primary, directly or through a pooler, and
// all its connections must have the same role, search_path and TimeZone. The role needs only to read. Postgres does not connect.
func Postgres(c *client.Client, pool *sql.DB, _ Options) *DB {
	if pool == nil {
		return new(DB)
	}
	return &DB{pool, track.New(c, track.SQLPool(pool))}
}

// orEmpty returns db, or an empty DB for nil, whose methods return an error and do not panic.
func (db *DB) orEmpty() *DB { return cmp.Or(db, new(DB)) }

// Wait returns when the cached queries of all clients show every commit that was complete before the call, also one that has changed the schema.
// Call it after a write whose result the next read must show. It usually takes a few milliseconds.
//
// It sends a message through the database's log, to which the follower replies through the cache. Without a reply, it waits until the
// follower's bound has passed. If the follower is known to be down, it invalidates all cached queries instead, if the client's user may.
//
// An error leaves the commit as it is, and reads show it within the bound.
func (db *DB) Wait(ctx context.Context) error { return db.orEmpty().tracked.Wait(ctx) }

// Conn runs the statements of a loader. The queries that sqlc generates take it (as their DBTX), and so does GORM (as its ConnPool). Like a
// *sql.DB, it runs each statement in a snapshot of its own, and takes a connection only until the rows are closed. It ends with the loader.
type Conn interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Load returns a loader for cache.New or cache.NewBatch. Its values are loaded again when rows change that fn may have read. fn must read the
// database only through q, or by a Get of another cache with its ctx.
//
// Pass the loader to the cache as it is. The cache then knows that a value without dependencies is from an earlier loader, and replaces it.
//
// The loader fails with client.ErrInvalid outside of a cache, and with cache.IgnoreParts.
func Load[K, V any](db *DB, fn func(ctx context.Context, q Conn, id K) (V, error)) func(context.Context, K) (V, error) {
	loader := func(ctx context.Context, id K) (v V, err error) {
		err = db.orEmpty().tracked.Run(ctx, id, func(l *track.Load) error {
			q := sql.OpenDB(loaderConn{l, db.pool})
			defer q.Close()
			v, err = fn(ctx, q, id)
			return err
		})
		return v, err
	}
	deps.MarkLoader(loader)
	return loader
}
