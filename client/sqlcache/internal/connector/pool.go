package connector

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// A cache hit needs a connection only for its session, which is part of the key. So a query on a pool is
// looked up with the session of a recently returned connection, and takes a connection only on a miss.
//
// That is not allowed while the program has left the pool's connections in different sessions. Otherwise
// a query could return rows of the wrong schema:
//
//  1. The program runs SET search_path through its pool.
//  2. Without the cache, its next query would get the same connection.
//  3. That query is looked up with another connection's session, and hits the rows of the former path.

// Lender provides the connection for one query on a pool.
type Lender interface {
	// Lend waits for a connection of the pool. Later calls return the same connection, or the same error.
	Lend(context.Context) (*Conn, error)
	// Await reports whether the pool has a result for Lend within some time. The request stays in the
	// pool's queue.
	Await(context.Context, time.Duration) bool
	// IsBusy reports whether all connections of the pool are in use.
	IsBusy() bool
}

// MayHit reports whether a text is a query that reads tables.
func (k *Connector) MayHit(text string) bool { return k.statements.get(text).kind != nil }

// Query is [Conn.Query] for a pool. It takes a connection from the lender only if it needs one.
func (k *Connector) Query(ctx context.Context, lender Lender, call Call) (Rows, error) {
	q := query{Call: call, connector: k, lender: lender, statement: k.statements.get(call.Text)}
	shared, ok := k.sharedSession(lender)
	if !ok {
		return q.restartOnConn(ctx)
	}
	q.session = shared
	return q.run(ctx)
}

// sharedSession returns the session with which a query on the pool can be looked up, or false if the
// query needs a connection. An outdated session is used only while no connection is free to renew it.
func (k *Connector) sharedSession(lender Lender) (session, bool) {
	r := k.returned.agreed.Load()
	if r == nil || r.isClosed() || !r.isPortable || r.settingCount != len(k.tracked.Settings()) {
		return session{}, false
	}
	return r.session, time.Since(r.readAt) <= sessionLife || lender.IsBusy()
}

// returnedSessions tracks the sessions in which connections were returned to a pool.
type returnedSessions struct {
	// agreed is the newest session, or nil if a connection that the program has altered differs from it.
	agreed atomic.Pointer[returnedSession]

	mu      sync.Mutex
	newest  *returnedSession // the one that was read last
	altered map[*Conn]*returnedSession
}

// returnedSession is the session of a connection at the time of its return. It is immutable.
type returnedSession struct {
	session      session
	readAt       time.Time
	settingCount int             // see sessionReading
	isPortable   bool            // see Traits.Portable
	closed       <-chan struct{} // is closed when the connection ends
}

func (r *returnedSession) isClosed() bool {
	select {
	case <-r.closed:
		return true
	default:
		return false
	}
}

// Return lets queries on the pool use the session of a connection that stays in that pool. Call it after
// Finish. The channel must be closed when the connection ends.
func (c *Conn) Return(closed <-chan struct{}) {
	if c.Hooked || c.state != sqldeps.Idle {
		return
	}
	// An altered session is read now. The connection may stay idle for long, and all hits would need a
	// connection until then.
	if c.reading.wasAltered {
		ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
		defer cancel()
		if c.readSession(ctx, c.connector.tracked.Settings()) != nil {
			c.reading = sessionReading{at: time.Now()} // it has no state, so nothing is cached
		}
	}
	if !c.reading.at.IsZero() {
		c.connector.returned.add(c, closed)
	}
}

func (all *returnedSessions) add(c *Conn, closed <-chan struct{}) {
	if agreed := all.agreed.Load(); agreed != nil && !agreed.isClosed() && c.reading.at.Equal(c.returnedReadAt) {
		return
	}
	c.returnedReadAt = c.reading.at
	r := &returnedSession{c.lastSession(), c.reading.at, c.reading.settingCount, c.Portable, closed}
	all.mu.Lock()
	defer all.mu.Unlock()
	if c.altered {
		all.altered[c] = r
	}
	if all.newest == nil || all.newest.isClosed() || !r.readAt.Before(all.newest.readAt) {
		all.newest = r
	}
	agreed := all.newest
	for conn, other := range all.altered {
		if other.isClosed() {
			delete(all.altered, conn)
		} else if other.session.keyScope != all.newest.session.keyScope {
			agreed = nil
		}
	}
	all.agreed.Store(agreed)
}

// restartOnConn runs a query on a pool from its beginning, with the session of an acquired connection.
func (q *query) restartOnConn(ctx context.Context) (Rows, error) {
	c, err := q.lender.Lend(ctx)
	if err != nil {
		return nil, err
	}
	return c.Query(ctx, q.Call)
}

// acquire returns the query's connection, and takes one from the pool if it holds none yet.
func (q *query) acquire(ctx context.Context) (_ *Conn, err error) {
	if q.held == nil {
		q.held, err = q.lender.Lend(ctx)
	}
	return q.held, err
}

// connPatience limits how long a load waits for a connection of the pool, because the callers that hold
// the connections may themselves be waiting for that load.
const connPatience = 20 * time.Millisecond

// acquireForLoad is acquire for a query whose result is to be cached. It returns false unless it soon
// gets a connection with the session that is in the query's key.
func (q *query) acquireForLoad(ctx context.Context) (*Conn, bool) {
	if q.held != nil {
		return q.held, true
	}
	if !q.lender.Await(ctx, connPatience) {
		return nil, false
	}
	c, err := q.lender.Lend(ctx)
	if err != nil || c.currentSession(ctx, q.statement.kind.payoff, q.key).keyScope != q.session.keyScope {
		return nil, false
	}
	q.held = c
	return c, true
}
