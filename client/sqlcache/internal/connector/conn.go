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
	hooked    bool // see hasResetHook
	unwrapped bool // the program may use inner itself, until it returns the connection

	state   sqldeps.TxState
	pending sqldeps.Effects // of the statements that no barrier has followed since their transaction has ended
	session session
	altered bool // the program may have changed its session
}

type validatedConn struct {
	*conn
	driver.Validator
}

// Unwrap is for sqlcache.Unwrap.
func (c *conn) Unwrap() driver.Conn {
	c.unwrapped = true
	return c.inner
}

func (c *conn) Close() error { return c.inner.Close() }

func (c *conn) Ping(ctx context.Context) error {
	if pinger, ok := c.inner.(driver.Pinger); ok {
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
	if resetter, ok := c.inner.(driver.SessionResetter); ok {
		return resetter.ResetSession(ctx)
	}
	return nil
}

func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	result, err := c.inner.ExecContext(ctx, text, args)
	s := c.connector.statements.get(text)
	c.ran(ctx, s, c.effectsOf(ctx, s), err)
	return result, err
}

func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	q := query{conn: c, statement: c.connector.statements.get(text), text: text, args: args}
	return q.run(ctx)
}

// effectsOf comes after the statement was sent, so the catalog can be read meanwhile.
func (c *conn) effectsOf(ctx context.Context, s *statement) sqldeps.Effects {
	switch {
	case !s.MayCall():
		return s.Effects
	case c.pending&sqldeps.DefinesFunctions != 0: // no other connection sees those yet
		return s.Effects | sqldeps.Anything
	}
	return s.Effects | c.connector.functions.await(ctx).EffectsOf(s.Text)
}

// ran follows each statement that has passed through. A failed one counts too:
//
//	1: psql inserts a row. 2: A's SELECT hits "no rows". 3: A's INSERT meets the unique key. 4: A reads again, and must find the row.
func (c *conn) ran(ctx context.Context, s *statement, effects sqldeps.Effects, err error) {
	c.pending |= effects
	switch {
	case s.Controls && err == nil:
		c.state = s.Leaves
	case s.Controls:
		c.state = sqldeps.MaybeInTransaction
	case c.state == sqldeps.InTransaction, effects == 0:
		return
	}
	c.settle(ctx)
}

// settle is called whenever the pending effects may have been committed.
func (c *conn) settle(ctx context.Context) {
	if c.pending&sqldeps.ChangesSession != 0 {
		c.session, c.altered = session{}, true
	}
	if c.pending&sqldeps.DefinesFunctions != 0 {
		c.connector.functions.forget()
	}
	if c.pending&sqldeps.WritesRows != 0 {
		c.connector.barriers.await(ctx, c.pending&sqldeps.ChangesCatalog != 0)
	}
	if c.state == sqldeps.Idle {
		c.pending = 0
	}
}

func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

func (c *conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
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

func (t *tx) Commit() error   { return t.ended(t.inner.Commit()) }
func (t *tx) Rollback() error { return t.ended(t.inner.Rollback()) }

// ended relies on the drivers, which give up a connection whose transaction they could not end.
func (t *tx) ended(err error) error {
	t.conn.state = sqldeps.Idle
	t.conn.settle(t.ctx)
	return err
}
