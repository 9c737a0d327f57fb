package connector

import (
	"context"
	"database/sql/driver"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlcache/internal/barrier"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// What follows from the statements that pass through a connection: barriers, and changes of its session.

type eventualKey struct{}

// Eventual is sqlcache.Eventual.
func Eventual(ctx context.Context) context.Context {
	return context.WithValue(ctx, eventualKey{}, true)
}

func isEventual(ctx context.Context) bool { return ctx.Value(eventualKey{}) != nil }

// effectsOf returns what a statement may change or lock. It may wait for the catalog.
func (c *Conn) effectsOf(ctx context.Context, s *statement) sqldeps.Effects {
	return c.effectsWith(s, func() sqldeps.Effects { return c.connector.functions.await(ctx).EffectsOf(s.Text) })
}

// effectsWith is effectsOf with a function that finds the effects of what the statement calls. That
// function is called only if they matter.
func (c *Conn) effectsWith(s *statement, ofCalls func() sqldeps.Effects) sqldeps.Effects {
	switch {
	case s.Fetches && c.pending&sqldeps.Locks != 0: // a cursor locks its rows only now
		return s.Effects | sqldeps.TakesLock | ofCalls()
	case !s.MayCall():
		return s.Effects
	case c.pending&sqldeps.DefinesFunctions != 0: // no other connection sees those yet
		return s.Effects | sqldeps.Anything | sqldeps.LocksSession
	}
	return s.Effects | ofCalls()
}

// effectsBefore is effectsOf for a query that has not been sent. It spares most of them the wait for the catalog.
func (c *Conn) effectsBefore(ctx context.Context, s *statement) sqldeps.Effects {
	if s.IsQuery && s.MayCall() && c.mayAsk() && c.callsOnlyBuiltIns(ctx, s) {
		return s.Effects
	}
	return c.effectsOf(ctx, s)
}

// mayAsk reports whether a question of the connector would be outside of the program's transactions.
func (c *Conn) mayAsk() bool { return c.state == sqldeps.Idle && !c.unwrapped }

// beforeUse prepares the connection for a statement or a transaction of the program, and identifies its server again if that is in
// doubt. No pool resets a connection that the program holds.
func (c *Conn) beforeUse(ctx context.Context) {
	scope.Of(ctx).UncachePage() // no marker covers what the page now learns
	if c.mayAsk() && c.server.doubts != c.connector.barriers.Misdirected() {
		_ = c.identify(ctx) // the connection is lost, so the program's statement fails too
	}
}

// beforeStatement prepares the connection for a statement, and the barrier if that statement will commit a write.
func (c *Conn) beforeStatement(ctx context.Context, s *statement) {
	c.beforeUse(ctx)
	c.expectBarrier(ctx, s)
}

func (c *Conn) expectBarrier(ctx context.Context, s *statement) {
	if c.state == sqldeps.Idle && s.Effects&sqldeps.WritesRows != 0 && !isEventual(ctx) {
		c.connector.tracked.ExpectBarrier()
	}
}

// ran records the effects of a statement that has passed through, and returns the barrier for await, or nil. found says whether it had
// any rows. A failed statement counts too:
//
//	1: psql inserts a row. 2: A's SELECT hits "no rows". 3: A's INSERT meets the unique key. 4: A reads again, and must find the row.
func (c *Conn) ran(ctx context.Context, s *statement, effects sqldeps.Effects, found bool, err error) (own *barrier.Barrier) {
	if err == driver.ErrSkip { // package sql prepares it instead
		return nil
	}
	granted := grantsLock(effects, found)
	c.record(ctx, s, effects, granted, err)
	switch {
	case s.Controls && err == nil:
		c.state = s.Leaves
	case s.Controls:
		c.state = sqldeps.MaybeInTransaction
	}
	if s.Controls || c.state != sqldeps.InTransaction && effects != 0 {
		own = c.settle(err)
	}
	if granted && own == nil {
		c.gotLock()
	}
	return own
}

// record adds the effects of a finished statement to those that the next commit will apply. granted says
// whether the statement has obtained a lock.
func (c *Conn) record(ctx context.Context, s *statement, effects sqldeps.Effects, granted bool, err error) {
	if effects&^sqldeps.LocksRows == sqldeps.WritesRows && err == nil && !granted && isEventual(ctx) {
		c.eventual = true
	} else {
		c.addPending(s, effects)
	}
	c.locked = c.locked || effects&sqldeps.LocksSession != 0
}

func (c *Conn) addPending(s *statement, effects sqldeps.Effects) {
	if c.pending&sqldeps.WritesRows == 0 && effects&sqldeps.WritesRows != 0 {
		c.write = s.Shape
	}
	c.pending |= effects
}

func grantsLock(effects sqldeps.Effects, found bool) bool {
	return effects&sqldeps.TakesLock != 0 || effects&sqldeps.LocksRows != 0 && found
}

// gotLock lets the program read what the last holder of a lock has written. It does not wait, because others may wait for the lock.
//
//	1: A commits, which frees its lock, and waits for its barrier. 2: B gets the lock. 3: B reads through the pool, and hits. 4: B overwrites A's change.
func (c *Conn) gotLock() { c.connector.barriers.Owe(c.requestBarrier(false)) }

// requestBarrier returns a barrier that follows all commits so far on the connection's server. With
// catalog, it also covers DDL.
func (c *Conn) requestBarrier(catalog bool) *barrier.Barrier {
	return c.connector.barriers.Request(barrier.Scope{Catalog: catalog, Server: c.server.name})
}

// settle applies the pending effects whenever they may have been committed. err is the error of that step. It returns their barrier,
// or nil.
func (c *Conn) settle(err error) (own *barrier.Barrier) {
	if c.eventual && err != nil { // a deferred constraint has met a row that the cache may lack
		c.pending |= sqldeps.WritesRows
	}
	if c.pending&sqldeps.ChangesSession != 0 {
		c.alterSession()
	}
	if c.pending&sqldeps.DefinesFunctions != 0 {
		c.connector.functions.forget()
	}
	if c.pending&sqldeps.WritesRows != 0 {
		own = c.requestBarrier(c.pending&sqldeps.ChangesCatalog != 0)
	}
	if c.state == sqldeps.Idle {
		c.pending = 0
		c.eventual = false
	}
	return own
}

// await waits for a barrier, which may be nil.
func (c *Conn) await(ctx context.Context, own *barrier.Barrier) {
	if own == nil {
		return
	}
	var spare track.Conn
	if c.state == sqldeps.Idle && !c.locked {
		spare = c.borrowed()
	}
	began := time.Now()
	c.connector.barriers.Await(ctx, own, spare)
	c.connector.hooks.Payback.Wait(c.write, time.Since(began))
}
