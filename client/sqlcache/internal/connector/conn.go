package connector

import (
	"context"
	"database/sql/driver"

	"github.com/leasecache/leasecache/client/sqlcache/internal/barrier"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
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
	unwrapped bool // the program may use inner itself, until it returns the connection

	state   sqldeps.TxState
	pending sqldeps.Effects // of the statements that no barrier has followed since their transaction has ended
	session session
	locked  bool // the session may hold an advisory lock
	altered bool // the program may have changed its session

	cached cachedQuery // the memory of the current one
}

type validatedConn struct {
	*conn
	driver.Validator
}

// Unwrap is for sqlcache.Unwrap.
func (c *conn) Unwrap() driver.Conn {
	c.unwrapped, c.locked = true, true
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
		if err := resetter.ResetSession(ctx); err != nil {
			return err
		}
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
	switch rows, err := (borrowed{c.inner}).Count(ctx, "SELECT WHERE now() = statement_timestamp()"); {
	case err != nil:
	case rows == 1:
		c.state, c.pending = sqldeps.Idle, 0
	default:
		c.state = sqldeps.InTransaction
	}
}

func (c *conn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	result, err := c.inner.ExecContext(ctx, text, args)
	c.executed(ctx, c.connector.statements.get(text), result, err)
	return result, err
}

func (c *conn) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	q := query{conn: c, statement: c.connector.statements.get(text), text: text, args: args}
	return q.run(ctx)
}

// effectsOf may wait for the catalog.
func (c *conn) effectsOf(ctx context.Context, s *statement) sqldeps.Effects {
	switch {
	case s.Fetches && c.pending&sqldeps.Locks != 0: // a cursor locks its rows only now
		return s.Effects | sqldeps.TakesLock | c.connector.functions.await(ctx).EffectsOf(s.Text)
	case !s.MayCall():
		return s.Effects
	case c.pending&sqldeps.DefinesFunctions != 0: // no other connection sees those yet
		return s.Effects | sqldeps.Anything | sqldeps.LocksSession
	}
	return s.Effects | c.connector.functions.await(ctx).EffectsOf(s.Text)
}

// executed follows each Exec.
func (c *conn) executed(ctx context.Context, s *statement, result driver.Result, err error) {
	effects := c.effectsOf(ctx, s)
	found := err == nil
	if found && effects&sqldeps.LocksRows != 0 {
		rows, unknown := result.RowsAffected()
		found = rows > 0 || unknown != nil
	}
	c.await(ctx, c.ran(s, effects, found, err))
}

// ran follows each statement that has passed through, and returns the barrier for await, or nil. found says whether it had any rows. A failed
// statement counts too:
//
//	1: psql inserts a row. 2: A's SELECT hits "no rows". 3: A's INSERT meets the unique key. 4: A reads again, and must find the row.
func (c *conn) ran(s *statement, effects sqldeps.Effects, found bool, err error) (own *barrier.Barrier) {
	if err == driver.ErrSkip { // package sql prepares it instead
		return nil
	}
	c.pending |= effects
	c.locked = c.locked || effects&sqldeps.LocksSession != 0
	switch {
	case s.Controls && err == nil:
		c.state = s.Leaves
	case s.Controls:
		c.state = sqldeps.MaybeInTransaction
	}
	if s.Controls || c.state != sqldeps.InTransaction && effects != 0 {
		own = c.settle()
	}
	granted := effects&sqldeps.TakesLock != 0 || effects&sqldeps.LocksRows != 0 && found
	if granted && own == nil {
		c.gotLock()
	}
	return own
}

// gotLock lets the program read what the last holder of a lock has written. It does not wait, because others may wait for the lock.
//
//	1: A commits, which frees its lock, and waits for its barrier. 2: B gets the lock. 3: B reads through the pool, and hits. 4: B overwrites A's change.
func (c *conn) gotLock() {
	b := c.connector.barriers
	b.Owe(b.Request(barrier.Scope{Server: c.server.name}))
}

// settle is called whenever the pending effects may have been committed. It returns their barrier, or nil.
func (c *conn) settle() (own *barrier.Barrier) {
	if c.pending&sqldeps.ChangesSession != 0 {
		c.session, c.altered = session{}, true
	}
	if c.pending&sqldeps.DefinesFunctions != 0 {
		c.connector.functions.forget()
	}
	if c.pending&sqldeps.WritesRows != 0 {
		own = c.connector.barriers.Request(barrier.Scope{Catalog: c.pending&sqldeps.ChangesCatalog != 0, Server: c.server.name})
	}
	if c.state == sqldeps.Idle {
		c.pending = 0
	}
	return own
}

// await waits for a barrier, which may be nil.
func (c *conn) await(ctx context.Context, own *barrier.Barrier) {
	if own == nil {
		return
	}
	var spare track.Conn
	if c.state == sqldeps.Idle && !c.locked {
		spare = borrowed{c.inner}
	}
	c.connector.barriers.Await(ctx, own, spare)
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
	t.conn.await(t.ctx, t.conn.settle())
	return err
}
