package connector

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// A hit needs a connection only for its session. So a query of a pool may run on a stand-in, which has the session of a recently
// returned connection and no backend. It takes a real connection once it must ask the database.
//
// There is no stand-in while the program has left the connections of its pool in different sessions:
//
//	1: a program runs SET search_path through its pool. 2: its next query would get the same connection. 3: a stand-in serves the
//	rows of the former path.

// Lender has the connection for one query of a pool.
type Lender interface {
	// Lend waits for a connection of the pool, and then always returns the same one, or the same error.
	Lend(context.Context) (*Conn, error)
	// Await reports whether the pool has a result for Lend within some time. The request stays in the pool's queue.
	Await(context.Context, time.Duration) bool
	// IsBusy reports whether all connections of the pool are in use.
	IsBusy() bool
}

// returnedConns has the sessions in which connections were returned to a pool.
type returnedConns struct {
	agreed atomic.Pointer[returnedConn] // the newest one if no altered connection differs from it; otherwise nil

	mu      sync.Mutex
	newest  *returnedConn // whose session was read last
	altered map[*Conn]*returnedConn
}

// returnedConn never changes.
type returnedConn struct {
	standIn Conn
	closed  <-chan struct{}
}

func (r *returnedConn) isClosed() bool {
	select {
	case <-r.closed:
		return true
	default:
		return false
	}
}

func (c *Conn) isStandIn() bool { return c.backend == nil }

func (c *Conn) keyScope() keyScope { return keyScope{c.Name, c.session.state, c.session.settings} }

// Return offers a connection that stays in its pool as a stand-in for hits. Call it after Finish. The channel is closed when the
// connection ends.
func (c *Conn) Return(closed <-chan struct{}) {
	if c.Hooked || c.state != sqldeps.Idle {
		return
	}
	if c.session.wasAltered { // the connection may stay idle for long, and would prevent stand-ins meanwhile
		ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
		defer cancel()
		if c.readSession(ctx, c.connector.tracked.Settings()) != nil {
			c.session = session{read: time.Now()} // without a state, so that nothing is cached
		}
	}
	if !c.session.read.IsZero() {
		c.connector.returned.add(c, closed)
	}
}

func (all *returnedConns) add(c *Conn, closed <-chan struct{}) {
	if agreed := all.agreed.Load(); agreed != nil && !agreed.isClosed() && c.session.read.Equal(c.returnedAfter) {
		return
	}
	c.returnedAfter = c.session.read
	r := &returnedConn{Conn{Traits: c.Traits, connector: c.connector, session: c.session, altered: true}, closed}
	all.mu.Lock()
	defer all.mu.Unlock()
	if c.altered {
		all.altered[c] = r
	}
	if all.newest == nil || all.newest.isClosed() || !c.session.read.Before(all.newest.standIn.session.read) {
		all.newest = r
	}
	agreed := all.newest
	for conn, other := range all.altered {
		if other.isClosed() {
			delete(all.altered, conn)
		} else if other.standIn.keyScope() != all.newest.standIn.keyScope() {
			agreed = nil
		}
	}
	all.agreed.Store(agreed)
}

// standIn returns a Conn that can serve hits without a connection of the pool. It returns nil if a query needs a real connection. An
// old session serves only while no connection is free to renew it.
func (k *Connector) standIn(lender Lender) *Conn {
	r := k.returned.agreed.Load()
	if r == nil || r.isClosed() || !r.standIn.Portable {
		return nil
	}
	session := &r.standIn.session
	if session.known != len(k.tracked.Settings()) || time.Since(session.read) > sessionLife && !lender.IsBusy() {
		return nil
	}
	return &r.standIn
}

// MayHit reports whether a text is a query that reads tables.
func (k *Connector) MayHit(text string) bool { return k.statements.get(text).kind != nil }

// Query is Conn.Query for a pool. It takes a connection from the lender only if it needs one.
func (k *Connector) Query(ctx context.Context, lender Lender, call Call) (Rows, error) {
	q := query{Call: call, conn: k.standIn(lender), lender: lender, statement: k.statements.get(call.Text)}
	if q.conn == nil {
		return q.runOnConn(ctx)
	}
	return q.run(ctx)
}

// runOnConn begins the query again, on a real connection.
func (q *query) runOnConn(ctx context.Context) (Rows, error) {
	c, err := q.lender.Lend(ctx)
	if err != nil {
		return nil, err
	}
	return c.Query(ctx, q.Call)
}

// takeConn replaces a stand-in.
func (q *query) takeConn(ctx context.Context) error {
	if !q.conn.isStandIn() {
		return nil
	}
	c, err := q.lender.Lend(ctx)
	if err == nil {
		q.conn = c
	}
	return err
}

// connPatience limits how long a load waits for its connection, because those who have the connections may wait for that load.
const connPatience = 20 * time.Millisecond

var errNoConn = errors.New("the load has no connection with the session of its key")

// takeEqualConn replaces a stand-in by a connection whose results belong under the same key, or returns false.
func (q *query) takeEqualConn(ctx context.Context) bool {
	if !q.lender.Await(ctx, connPatience) {
		return false
	}
	c, err := q.lender.Lend(ctx)
	if err != nil || c.sessionState(ctx, q.statement.kind.payoff, q.key) == "" || c.keyScope() != q.conn.keyScope() {
		return false
	}
	q.conn = c
	return true
}
