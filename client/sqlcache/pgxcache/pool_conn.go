package pgxcache

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// PoolConn is a connection that the program has acquired from a Pool. It has the methods of pgxpool.Conn, and is not safe for
// concurrent use.
type PoolConn struct{ checkout *checkout }

// Release returns the connection to its pool. Further calls of Release do nothing, and no other method may follow.
func (c *PoolConn) Release() { c.checkout.release() }

// Conn returns pgx's own connection. The pool cannot see what the program does with that. So no further query of c is cached, and
// Release waits as a write does.
func (c *PoolConn) Conn() *pgx.Conn {
	c.checkout.unwrap()
	return c.checkout.acquired.Conn()
}

// Hijack removes the connection from its pool, and returns it. Its further statements count as those of the bare pool.
func (c *PoolConn) Hijack() *pgx.Conn { return c.checkout.hijack() }

// Query is like Pool.Query.
func (c *PoolConn) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	return c.checkout.query(ctx, sql, args)
}

// QueryRow is Query for the first row.
func (c *PoolConn) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	all, _ := c.Query(ctx, sql, args...) // they have the error
	return firstRow{all}
}

// Exec is like Pool.Exec.
func (c *PoolConn) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	return c.checkout.exec(ctx, sql, args)
}

// CopyFrom is like Pool.CopyFrom.
func (c *PoolConn) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) {
	return c.checkout.copyFrom(ctx, table, columns, rows)
}

// SendBatch is like Pool.SendBatch.
func (c *PoolConn) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	return c.checkout.sendBatch(ctx, b)
}

// Begin is BeginTx with the default options.
func (c *PoolConn) Begin(ctx context.Context) (pgx.Tx, error) { return c.BeginTx(ctx, pgx.TxOptions{}) }

// BeginTx is like Pool.BeginTx.
func (c *PoolConn) BeginTx(ctx context.Context, o pgx.TxOptions) (pgx.Tx, error) {
	return c.checkout.begin(ctx, o)
}

// Ping is pgxpool.Conn.Ping.
func (c *PoolConn) Ping(ctx context.Context) error {
	defer c.checkout.showBusy()()
	return c.checkout.acquired.Ping(ctx)
}
