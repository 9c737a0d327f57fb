package connector

import (
	"context"
	"database/sql/driver"
	"time"
	"weak"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// Backend is a connection of the program's driver.
type Backend interface {
	// Send passes a query of the program to the driver. It returns when the first row, the end or an error has arrived.
	Send(ctx context.Context, text string, args []driver.NamedValue) (Rows, error)

	// The other methods are for the statements that only the cache needs; see track.Conn. Each destination is a sql.Scanner.
	sqldeps.Session
	Count(ctx context.Context, text string) (int64, error)
	SendsAtOnce() bool
	Discard()
	// QueryOnce is Query for a text that is not worth preparing.
	QueryOnce(ctx context.Context, text string, into []any) error
}

// Traits are what a front end knows of a connection. It may change them between two statements.
type Traits struct {
	// Name is a part of each key. Connections with the same name get the same values for the same statement, session and rows.
	Name string
	// Hooked means that a function of the program may change the session before each use.
	Hooked bool
	// Opaque means that an unknown wrapper may change statements or results, so nothing is cached.
	Opaque bool
	// CanScan reports whether the front end can scan copied values of these columns as the driver would.
	// If it is nil, all columns can be scanned.
	CanScan func([]Column) bool
	// Portable means that the front end can decode hits without this connection.
	Portable bool
	// Physical identifies the connection if OwnPools.Shared is set.
	Physical weak.Pointer[byte]
}

// Conn is what the connector knows of one connection of the program. It is not safe for concurrent use.
type Conn struct {
	Traits
	connector *Connector
	backend   Backend
	server    server
	unwrapped bool // see Unwrap

	state    sqldeps.TxState
	pending  sqldeps.Effects // of the statements that no barrier has followed since their transaction has ended
	eventual bool            // those include a write that needs no barrier if its commit succeeds
	write    string          // the shape of the first write in pending, for statistics
	reading  sessionReading
	locked   bool // the session may hold an advisory lock
	altered  bool // the program may have changed its session

	returnedReadAt time.Time // reading.at when the session was last added to returnedSessions
}

// NewConn wraps a connection that is in no transaction. Reset must follow.
func (k *Connector) NewConn(b Backend, t Traits) *Conn {
	return &Conn{Traits: t, connector: k, backend: b}
}

// Reset prepares a connection before the program gets it from its pool. It fails only if the connection is lost.
func (c *Conn) Reset(ctx context.Context) error {
	if c.Hooked || c.unwrapped {
		c.alterSession()
		c.unwrapped = false
	}
	c.resolveState(ctx)
	if c.state != sqldeps.Idle {
		return nil
	}
	return c.identify(ctx)
}

// Unwrap says that the program may use the driver's connection itself, until it returns the connection to its pool.
func (c *Conn) Unwrap() { c.unwrapped, c.locked = true, true }

// Finish comes when the program returns the connection to its pool. It waits for what the program may have written after Unwrap.
func (c *Conn) Finish() {
	if c.unwrapped && c.state == sqldeps.Idle {
		c.pending |= sqldeps.WritesRows | sqldeps.ChangesCatalog | sqldeps.ChangesSession
		c.write = "Unwrap"
		c.await(context.Background(), c.settle(nil))
	}
}

// resolveState asks the server if the texts have left it open whether the connection is in a transaction. Only the first statement of a transaction
// has its time. After an error, the transaction has failed or the connection is lost.
func (c *Conn) resolveState(ctx context.Context) {
	if c.state != sqldeps.MaybeInTransaction {
		return
	}
	if rows, err := c.borrowed().Count(ctx, "SELECT WHERE now() = statement_timestamp()"); err == nil {
		c.Observe(ctx, rows != 1)
	}
}

// Observe sets the state of the transaction to what the server has reported, which the texts do not always show.
func (c *Conn) Observe(ctx context.Context, isInTransaction bool) {
	switch {
	case isInTransaction:
		c.state = sqldeps.InTransaction
	case c.state == sqldeps.MaybeInTransaction: // the statement that has left that state had its barrier
		c.state, c.pending = sqldeps.Idle, 0
	case c.state == sqldeps.InTransaction:
		c.ended(ctx, nil)
	}
}

// Exec calls a function that sends a statement whose rows the program does not want.
func (c *Conn) Exec(ctx context.Context, text string, send func() (driver.Result, error)) (driver.Result, error) {
	s := c.connector.statements.get(text)
	c.beforeStatement(ctx, s)
	result, err := send()
	effects := c.effectsOf(ctx, s)
	found := err == nil
	if found && effects&sqldeps.LocksRows != 0 {
		rows, unknown := result.RowsAffected()
		found = rows > 0 || unknown != nil
	}
	c.await(ctx, c.ran(ctx, s, effects, found, err))
	return result, err
}

// Begin calls a function that begins a transaction.
func (c *Conn) Begin(ctx context.Context, begin func() error) error {
	c.beforeUse(ctx)
	err := begin()
	if err == nil {
		c.state = sqldeps.InTransaction
	}
	return err
}

// Commit calls a function that commits the transaction. It relies on the drivers, which give up a connection whose transaction
// they could not end.
func (c *Conn) Commit(ctx context.Context, commit func() error) error {
	if c.pending&sqldeps.WritesRows != 0 {
		c.connector.tracked.ExpectBarrier()
	}
	return c.Rollback(ctx, commit)
}

// Rollback is like Commit.
func (c *Conn) Rollback(ctx context.Context, rollback func() error) error {
	err := rollback()
	c.ended(ctx, err)
	return err
}

// ended waits for the barrier of a transaction that has ended. err is the error of that last step.
func (c *Conn) ended(ctx context.Context, err error) {
	c.state = sqldeps.Idle
	c.await(ctx, c.settle(err))
}
