package pgxcache

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// checkout is one use of a connection of the bare pool, until its release. That of a query begins without a connection, and
// implements connector.Lender.
type checkout struct {
	pool *Pool

	request  chan acquisition // nil unless Await has asked the pool
	err      error            // of Lend
	acquired *pgxpool.Conn
	*physical

	isAcquired bool // the program has a PoolConn, and only its Release ends the checkout
	hasTx      bool // otherwise, the end of a transaction does; and without that, the end of the rows or the batch
	isReleased bool
	open       openResult // nil if there is none
}

type acquisition struct {
	conn *pgxpool.Conn
	err  error
}

// openResult is the rows or the batch that the program has not closed yet.
type openResult interface {
	// abandon comes before the connection goes to other callers.
	abandon()
}

func (c *checkout) IsBusy() bool {
	stat := c.pool.bare.Stat()
	return stat.IdleConns() == 0 && stat.TotalConns() == stat.MaxConns()
}

func (c *checkout) Await(ctx context.Context, patience time.Duration) bool {
	if c.acquired != nil || c.err != nil {
		return true
	}
	if c.request == nil {
		c.request = make(chan acquisition, 1)
		go func() { c.request <- c.acquire(ctx) }()
	}
	select {
	case result := <-c.request:
		c.request <- result
		return true
	case <-time.After(patience):
		return false
	}
}

func (c *checkout) acquire(ctx context.Context) acquisition {
	if c.pool.isClosed.Load() {
		return acquisition{err: errClosed}
	}
	c.pool.rules.ExpectConn()
	conn, err := c.pool.bare.Acquire(ctx)
	return acquisition{conn, err}
}

func (c *checkout) Lend(ctx context.Context) (*connector.Conn, error) {
	if c.acquired == nil && c.err == nil {
		c.err = c.takeConn(ctx)
	}
	if c.err != nil {
		scope.Of(ctx).UncachePage() // its handler may show something else in place of the rows
		return nil, c.err
	}
	return c.rules, nil
}

func (c *checkout) takeConn(ctx context.Context) error {
	var result acquisition
	if c.request != nil {
		result = <-c.request
	} else {
		result = c.acquire(ctx)
	}
	if result.err != nil {
		return result.err
	}
	c.acquired, c.physical = result.conn, c.pool.physicalOf(result.conn.Conn())
	c.isCheckedOut = true
	if !c.pool.isHooked && c.rules.IsSessionAltered() { // the session was read when the connection was released
		c.pool.tracerAltersSessions.Store(true)
	}
	if c.pool.isHooked || !c.knowsTypes {
		c.readTypes()
	}
	err := c.rules.Reset(ctx)
	if err != nil {
		c.release()
	}
	return err
}

// unwrap says that the program has got pgx's own connection.
func (c *checkout) unwrap() {
	if !c.isReleased {
		c.rules.Unwrap()
		c.knowsTypes = false
	}
}

// prepare brings the connector's view of the transaction up to date before a statement. It returns false if pgx will refuse the
// statement without sending it.
func (c *checkout) prepare(ctx context.Context) bool {
	if c.isReleased || c.hasOpenResult() || c.conn.IsClosed() {
		return false
	}
	c.rules.Observe(ctx, isInTransaction(c.conn))
	return true
}

// hasOpenResult reports whether the bare pool would refuse a statement because of open rows or an open
// batch. A batch that pgx has never sent, or has given up after an error, leaves the connection free, so
// hasOpenResult ends it.
func (c *checkout) hasOpenResult() bool {
	if batch, ok := c.open.(*batchResults); ok && !c.conn.PgConn().IsBusy() {
		batch.abandon()
	}
	return c.open != nil
}

// showBusy lets pgx refuse all statements while the program has open rows, until the result is called. That is so with the bare
// pool, but a hit or rows that were read ahead leave the connection free. A program would then work only while it has hits.
func (c *checkout) showBusy() (undo func()) {
	if !c.hasOpenResult() || c.conn.PgConn().IsBusy() {
		return func() {}
	}
	pipeline := c.conn.PgConn().StartPipeline(context.Background())
	return func() { _ = pipeline.Close() } // it is empty
}

// closedResult records that the rows or the batch have ended, and releases the connection if nothing else needs it.
func (c *checkout) closedResult() {
	c.open = nil
	c.releaseUnlessOpen()
}

func (c *checkout) releaseUnlessOpen() {
	if c.open == nil && !c.isAcquired && !c.hasTx {
		c.release()
	}
}

// release waits for the barriers that are still due, and returns the connection to the pool.
func (c *checkout) release() {
	if c.acquired == nil || c.isReleased {
		return
	}
	defer c.acquired.Release()
	c.leave()
	if c.conn.PgConn().IsBusy() || isInTransaction(c.conn) { // the pool would close it too, but only after the barrier
		c.Discard()
	}
	c.finish()
	c.offerSession()
}

func (c *checkout) hijack() *pgx.Conn {
	if !c.isReleased {
		c.leave()
		c.finish()
		c.isCheckedOut = false // so the watcher reports its further statements
	}
	return c.acquired.Hijack()
}

func (c *checkout) leave() {
	c.isReleased = true
	if c.open != nil {
		c.open.abandon()
	}
}

func (c *checkout) finish() {
	c.rules.Observe(context.Background(), isInTransaction(c.conn))
	c.rules.Finish()
}
