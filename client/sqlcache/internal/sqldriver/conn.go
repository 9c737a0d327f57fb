package sqldriver

import (
	"context"
	"database/sql/driver"

	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// driverConn is what both drivers have.
type driverConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
}

// conn is one connection of the program. Package sql never calls it concurrently.
type conn struct {
	pool  *pool
	rules *connector.Conn
	inner driverConn
	layers
	idleness idleness
}

// IsValid reports whether the pool may keep the connection. Package sql calls it when the program returns the connection. So
// sql.Conn.Close waits for what was written after Unwrap.
func (c *conn) IsValid() bool {
	c.rules.Finish()
	validator, ok := c.inner.(driver.Validator)
	return !ok || validator.IsValid()
}

// Unwrap returns the driver's connection, for sqlcache.Unwrap.
func (c *conn) Unwrap() driver.Conn {
	c.rules.Unwrap()
	return c.use()
}

func (c *conn) Close() error { return c.inner.Close() }

func (c *conn) Ping(ctx context.Context) error {
	if pinger, ok := c.use().(driver.Pinger); ok {
		return pinger.Ping(ctx)
	}
	return nil
}

func (c *conn) CheckNamedValue(v *driver.NamedValue) error {
	if checker, ok := c.inner.(driver.NamedValueChecker); ok {
		return checker.CheckNamedValue(v)
	}
	return driver.ErrSkip
}

func (c *conn) ResetSession(ctx context.Context) error {
	if err := c.resetInner(ctx); err != nil {
		return err
	}
	if c.rules.Reset(ctx) != nil {
		return driver.ErrBadConn
	}
	return nil
}

func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	return c.rules.Exec(ctx, text, func() (driver.Result, error) { return c.use().ExecContext(ctx, text, args) })
}

func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	return c.query(ctx, connector.Call{Text: text, Args: args})
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	t := &tx{rules: c.rules, ctx: ctx}
	err := c.rules.Begin(ctx, func() (err error) {
		t.inner, err = c.use().BeginTx(ctx, o)
		return err
	})
	if err != nil {
		return nil, err
	}
	return t, nil
}

type tx struct {
	rules *connector.Conn
	inner driver.Tx
	ctx   context.Context
}

func (t *tx) Commit() error   { return t.rules.Commit(t.ctx, t.inner.Commit) }
func (t *tx) Rollback() error { return t.rules.Rollback(t.ctx, t.inner.Rollback) }
