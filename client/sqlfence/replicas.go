package sqlfence

import (
	"context"
	"database/sql"
	"log/slog"
	"slices"

	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
)

// UseReplicas lets the loaders of [Query] and [Load] read replicas of the database, in turn. A load asks the primary for its position,
// and runs on a replica only if that has come as far, so no value is older for it. Otherwise it runs on the primary, as do
// fences, writes, and the loads of keys that are being written.
//
// A loader may then be called a second time, on the primary: if the replica has failed it, or if its key was written meanwhile.
//
// On PostgreSQL, the role needs pg_read_all_stats. MySQL needs gtid_mode=ON, and the right to read performance_schema.
// Replicas of MySQL and MariaDB need read_only, and may filter only system tables. The client's log says what is missing, and
// client.Stats.Replicas where the loads have run.
//
// Each call replaces the replicas of the last one. The program closes the pools.
func (f *Fence) UseReplicas(dbs ...*sql.DB) {
	if f.replicas == nil || slices.Contains(dbs, nil) {
		slog.Error("leasecache: UseReplicas is ignored, because a pool is nil or the database is SQLite")
		return
	}
	pools := make([]replicas.Pool[*poolConn], len(dbs))
	for i, db := range dbs {
		pools[i] = poolOf(db)
	}
	f.replicas.Use(pools)
}

// readOn calls fn with the transaction that is open on a replica's connection.
func (f *Fence) readOn(ctx context.Context, c *poolConn, oneStatement bool, fn func(context.Context, Conn) error) error {
	if m, ok := f.d.(*mysql); ok {
		tx := newConnTx(c.conn, m)
		defer tx.closeOpen()
		return fn(ctx, tx)
	}
	tx := newPgRead(c, oneStatement)
	defer tx.closeOpen()
	return fn(ctx, tx)
}

func poolOf(db *sql.DB) replicas.Pool[*poolConn] {
	return replicas.Pool[*poolConn]{
		Connect: func(ctx context.Context) (*poolConn, error) {
			conn, err := db.Conn(ctx)
			return &poolConn{conn: conn}, err
		},
		Limit: func() int { return db.Stats().MaxOpenConnections },
		InUse: func() int { return db.Stats().InUse },
	}
}

// poolConn implements replicas.Conn.
type poolConn struct {
	conn *sql.Conn
}

func (c *poolConn) Row(ctx context.Context, query string, into ...*string) error {
	fields := make([]any, len(into))
	for i := range into {
		fields[i] = into[i]
	}
	return c.conn.QueryRowContext(ctx, query).Scan(fields...)
}

func (c *poolConn) Exec(ctx context.Context, statements ...string) (int64, error) {
	return pgSession{c.conn}.Exec(ctx, statements...)
}

func (c *poolConn) Guard(ctx context.Context, begin []string, guard string, args ...string) (int64, error) {
	return c.Exec(ctx, replicas.Unprepared(begin, guard, args)...)
}

func (c *poolConn) Rollback(ctx context.Context) error {
	_, err := c.conn.ExecContext(ctx, "ROLLBACK")
	return err
}

func (c *poolConn) Release() { _ = c.conn.Close() } // an error means that the connection is already lost

func (c *poolConn) Discard() {
	discard(c.conn)
	c.Release()
}
