package connector

import (
	"context"
	"database/sql/driver"

	"github.com/leasecache/leasecache/internal/sqldeps"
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
	connector *connector
	inner     driverConn
	layers
	opaque    bool // see opacity
	server    server
	idleness  idleness
	unwrapped bool // the program may use inner itself, until it returns the connection

	state    sqldeps.TxState
	pending  sqldeps.Effects // of the statements that no barrier has followed since their transaction has ended
	eventual bool            // those include a write that needs no barrier if its commit succeeds
	write    string          // the shape of the first write in pending, for statistics
	session  session
	locked   bool // the session may hold an advisory lock
	altered  bool // the program may have changed its session

	cached cachedQuery // the memory of the current one
}

// IsValid is called when the program returns the connection to the pool. So sql.Conn.Close waits for what was written after Unwrap.
func (c *conn) IsValid() bool {
	if c.unwrapped && c.state == sqldeps.Idle {
		c.pending |= sqldeps.WritesRows | sqldeps.ChangesCatalog
		c.write = "Unwrap"
		c.await(context.Background(), c.settle(nil))
	}
	validator, ok := c.inner.(driver.Validator)
	return !ok || validator.IsValid()
}

// Unwrap is for sqlcache.Unwrap.
func (c *conn) Unwrap() driver.Conn {
	c.unwrapped, c.locked = true, true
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
	if c.hooked || c.unwrapped {
		c.session, c.altered, c.unwrapped = session{}, true, false
	}
	if err := c.resetInner(ctx); err != nil {
		return err
	}
	c.resolveState(ctx)
	if c.state == sqldeps.Idle && c.identify(ctx) != nil {
		return driver.ErrBadConn
	}
	return nil
}

// resolveState asks the server if the texts have left it open whether the connection is in a transaction. Only the first statement of a transaction
// has its time. After an error, the transaction has failed or the connection is lost.
func (c *conn) resolveState(ctx context.Context) {
	if c.state != sqldeps.MaybeInTransaction {
		return
	}
	switch rows, err := c.borrowed().Count(ctx, "SELECT WHERE now() = statement_timestamp()"); {
	case err != nil:
	case rows == 1:
		c.state, c.pending = sqldeps.Idle, 0
	default:
		c.state = sqldeps.InTransaction
	}
}

func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	s := c.connector.statements.get(text)
	c.beforeStatement(ctx, s)
	result, err := c.inner.ExecContext(ctx, text, args)
	c.executed(ctx, s, result, err)
	return result, err
}

func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	q := query{conn: c, statement: c.connector.statements.get(text), text: text, args: args}
	return q.run(ctx)
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	c.beforeUse(ctx)
	inner, err := c.inner.BeginTx(ctx, o)
	if err != nil {
		return nil, err
	}
	c.state = sqldeps.InTransaction
	return &tx{conn: c, inner: inner, ctx: ctx}, nil
}

type tx struct {
	conn  *conn
	inner driver.Tx
	ctx   context.Context
}

func (t *tx) Commit() error {
	if t.conn.pending&sqldeps.WritesRows != 0 {
		t.conn.connector.tracked.ExpectBarrier()
	}
	return t.ended(t.inner.Commit())
}

func (t *tx) Rollback() error { return t.ended(t.inner.Rollback()) }

// ended relies on the drivers, which give up a connection whose transaction they could not end.
func (t *tx) ended(err error) error {
	t.conn.state = sqldeps.Idle
	t.conn.await(t.ctx, t.conn.settle(err))
	return err
}
