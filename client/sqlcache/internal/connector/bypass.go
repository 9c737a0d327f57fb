package connector

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlcache/internal/barrier"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// Libraries such as job queues use the program's pool directly. Their statements bypass the connector,
// which only hears about them from a tracer. They are never cached, but their writes, locks and changes
// of the session must count, or a job could miss its own transaction (Q46):
//
//  1. A commits a change together with a job, and waits for its barrier.
//  2. B's queue claims the job before the follower has seen that commit.
//  3. The job hits the old row.
//
// The rules are those of effects.go, with three differences. The connector sends nothing on the
// connection, because the library may be in the middle of using it. A read never waits for the cache.
// And a late barrier makes the client's reads bypass the cache only if a lock was granted, because
// otherwise every instance with an idle queue would lose its hits whenever the follower lags.

// Bypass describes a finished statement that has bypassed the connector.
type Bypass struct {
	Text            string // empty if there is only a new transaction status to report
	Err             error
	FoundNothing    bool // it has failed, or has returned or changed no row
	IsInTransaction bool // as the server reports it after the statement
}

// BeforeBypass prepares the barrier of a statement that is about to bypass the connector, if it will
// commit a write. It does not block.
func (c *Conn) BeforeBypass(ctx context.Context, text string) {
	s := c.connector.statements.classify(text)
	commitsAlone := c.state == sqldeps.Idle && s.Effects&sqldeps.WritesRows != 0
	commitsTransaction := s.Controls && c.pending&sqldeps.WritesRows != 0
	if commitsTransaction || commitsAlone && !isEventual(ctx) {
		c.connector.tracked.ExpectBarrier()
	}
}

// AfterBypass applies the effects of a statement that has bypassed the connector. If it has committed a
// write or claimed a job, AfterBypass waits for the follower.
func (c *Conn) AfterBypass(ctx context.Context, b Bypass) {
	s := c.connector.statements.classify(b.Text)
	effects := c.effectsOfBypass(ctx, s)
	if effects != 0 && scope.Of(ctx).IsInWrite() { // Update sends its own barrier, and its function gets no hits
		effects &^= sqldeps.WritesRows | sqldeps.Locks
	}
	mayHoldLock := b.Err == nil && grantsLock(effects, !b.FoundNothing)
	holdsLock := mayHoldLock && (!b.FoundNothing || !s.Single) // the row count covers only a text's last statement
	c.record(ctx, s, effects, mayHoldLock, b.Err)

	c.state = sqldeps.Idle
	if b.IsInTransaction {
		c.state = sqldeps.InTransaction
	}
	if c.server.doubts != c.connector.barriers.Misdirected() {
		c.server = server{} // the connection cannot be asked again now
	}
	var own *barrier.Barrier
	if s.Controls || c.state == sqldeps.Idle {
		own = c.settle(b.Err)
	}
	switch {
	case own != nil:
	case holdsLock && !s.SkipsLocked: // others may be waiting for this lock
		c.gotLock()
		return
	case mayHoldLock:
		own = c.requestBarrier(false)
	default:
		return
	}

	start := time.Now()
	if holdsLock {
		c.connector.barriers.Await(ctx, own, nil)
	} else {
		c.connector.barriers.AwaitWithoutDebt(ctx, own)
	}
	c.connector.hooks.Payback.Wait(c.write, time.Since(start))
}

// effectsOfBypass is like effectsOf, but never waits for the cache. It uses the last list of the
// catalog's functions, and waits for the database only if there is none.
func (c *Conn) effectsOfBypass(ctx context.Context, s *statement) sqldeps.Effects {
	return c.effectsWith(s, func() sqldeps.Effects {
		known := c.connector.functions.awaitCatalog(ctx)
		if known == nil && s.IsQuery {
			return 0 // counting it as a write would make every read wait for a barrier
		}
		return known.EffectsOf(s.Text)
	})
}
