package connector

import (
	"context"
	"database/sql/driver"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

type freshKey struct{}

// Fresh is sqlcache.Fresh.
func Fresh(ctx context.Context) context.Context { return context.WithValue(ctx, freshKey{}, true) }

func isFresh(ctx context.Context) bool { return ctx.Value(freshKey{}) != nil }

// maxResult is the size in bytes beyond which a result is streamed, and not cached.
const maxResult = 512 << 10

// Call is a statement with a result.
type Call struct {
	Text string
	Args []driver.NamedValue
	// Sender sends the statement as the program has written it, if Backend.Send would not. It may be nil.
	Sender Sender
	// Obstacle is set if the form of the call prevents caching.
	Obstacle *Obstacle
}

// Sender is like Backend.Send, for one text.
type Sender interface {
	Send(context.Context, []driver.NamedValue) (Rows, error)
}

// Query runs a query on this connection, or answers it from the cache. The result is a *Hit, a
// *WatchedRows, the copied rows of a cache miss, or the rows that the front end itself has returned.
func (c *Conn) Query(ctx context.Context, call Call) (Rows, error) {
	q := query{Call: call, conn: c, statement: c.connector.statements.get(call.Text)}
	return q.run(ctx)
}

// query is a Call that is under way.
type query struct {
	Call
	conn      *Conn
	lender    Lender // replaces conn if that is a stand-in
	statement *statement

	given    context.Context // the program's. A query that cannot be cached concerns a page only if this is the request's
	inPage   bool            // the handler of a cached page has called
	key      string          // empty unless it can be cached
	plan     admission.Plan
	admitted time.Time // after the look at the barriers, because a copy must have all that they have confirmed
}

func (q *query) run(ctx context.Context) (Rows, error) {
	if q.statement.IsQuery {
		q.conn.resolveState(ctx)
	}
	q.given, ctx = ctx, scope.Adopt(ctx)
	around := scope.Of(ctx)
	q.inPage = around.IsPage()
	needsPresentRows := around != nil && !q.inPage // as a loader of a typed cache does, or a write function
	if q.statement.kind == nil || needsPresentRows || ctx.Err() != nil {
		return q.pass(q.given)
	}
	if spent := q.conn.connector.barriers.TakeDatabaseTime(); spent != 0 {
		q.statement.kind.payoff.AddOverhead(spent)
	}
	cause := q.admit(ctx)
	if cause == client.MissSession && q.conn.isStandIn() { // another connection may have the statement's session
		return q.runOnConn(q.given)
	}
	if cause == "" {
		return q.get(ctx)
	}
	switch cause {
	case client.MissRefused, client.MissTransaction, client.MissSession, client.MissBypassed: // another rendering would have no part either
		ctx = q.given
	}
	began := time.Now()
	rows, err := q.pass(ctx)
	q.conn.connector.hooks.CountDirect(ctx, q.statement.kind.Name, string(cause), began, err)
	return rows, err
}

func (c *Conn) canScan(columns []Column) bool { return c.CanScan == nil || c.CanScan(columns) }

// unlessUnscannable returns the copied rows of a hit or a load. If only the driver can scan their
// columns, it runs the query again without the cache.
func (q *query) unlessUnscannable(ctx context.Context, copied Rows) (Rows, error) {
	if q.conn.canScan(copied.Columns()) {
		return copied, nil
	}
	q.statement.unscannable.Store(true)
	if err := copied.Close(); err != nil {
		return nil, err
	}
	return q.pass(ctx)
}

// admit sets the key and the plan of the query, or returns why it does not ask the cache.
func (q *query) admit(ctx context.Context) client.MissCause {
	c, s := q.conn, q.statement
	session, cause := q.examine(ctx)
	if cause != "" {
		return cause
	}
	settings := c.session.settings
	key, err := keyOf(s, keyScope{c.Name, session, settings}, q.Args)
	if err != nil {
		c.connector.reportObstacle(s.kind, unusableArgument, err)
		return client.MissRefused
	}
	q.key = key
	q.admitted = time.Now()
	q.plan = s.kind.payoff.Plan(q.admitted, key)
	if q.inPage && !admission.MeterOf(ctx).Direct {
		q.plan = admission.Fill // the page takes the hits for which this query would be worth caching
	}
	switch {
	case q.plan == admission.Bypass:
		return client.MissBypassed
	case session == "" || session != c.sessionState(ctx, s.kind.payoff, key):
		if !c.altered { // the settings of the role may have changed since the derivation
			c.connector.tracked.ForgetDerivation(s.plain)
		}
		return client.MissSession
	case settings != c.session.settings:
		return q.admit(ctx)
	}
	return ""
}

// examine returns the session in which the statement can be cached now, or why there is none.
func (q *query) examine(ctx context.Context) (session string, _ client.MissCause) {
	k, s := q.conn.connector, q.statement
	lineage := k.tracked.Lineage()
	switch {
	case q.conn.state != sqldeps.Idle:
		return "", client.MissTransaction
	case isFresh(ctx), q.conn.unwrapped:
		return "", client.MissBypassed
	case q.conn.Opaque:
		s.kind.payoff.Advise(adviceWrapper)
		return "", client.MissRefused
	case q.Obstacle != nil:
		k.reportObstacle(s.kind, q.Obstacle, errSeeTop)
		return "", client.MissRefused
	case s.unscannable.Load():
		k.reportObstacle(s.kind, unscannableColumn, errSeeTop)
		return "", client.MissRefused
	case lineage == "":
		return "", client.MissUnavailable
	case k.barriers.IsBehind():
		return "", client.MissUnconfirmed
	}
	seen := s.sightingsUnder(lineage)
	if !k.statements.isRipe(seen) {
		return "", client.MissNew
	}
	accepted, err := k.tracked.Examine(ctx, seen.Examined)
	seen.advise(s.kind, accepted.Statement, err)
	switch {
	case err != nil:
		if !s.kind.warned.Swap(true) {
			_ = k.tracked.Warn(s.kind.Name, err) // programs have such statements by right, so even a strict client goes on
		}
		return "", client.MissRefused
	case accepted.Statement == nil:
		return "", client.MissNew
	case len(accepted.Tables) == 0: // the program wants to hear from the server, as with SELECT 1
		return "", client.MissRefused
	}
	return accepted.Session, ""
}

// send gives the query to the driver as the program has written it.
func (q *query) send(ctx context.Context) (Rows, error) {
	if q.Sender != nil {
		return q.Sender.Send(ctx, q.Args)
	}
	return q.conn.backend.Send(ctx, q.Text, q.Args)
}

// pass asks the database. It finds the effects first, because package sql fails the rows of a committed write if its context ends during a wait.
func (q *query) pass(ctx context.Context) (Rows, error) {
	if err := q.takeConn(ctx); err != nil {
		return nil, err
	}
	c, s := q.conn, q.statement
	c.beforeStatement(ctx, s)
	effects := c.effectsBefore(ctx, s)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if effects == 0 && s.kind != nil && c.state == sqldeps.Idle && s.kind.payoff.WantsBare(q.key) {
		return q.sendTimed(ctx)
	}
	start := time.Now()
	inner, err := q.send(ctx)
	if err == nil && q.plan == admission.Bypass {
		s.kind.payoff.NoteBypass(q.key, time.Since(start))
	}
	if err != nil {
		s.builtIn.Store(nil) // its function may be about to be created
	}
	if err != nil || effects == 0 && !s.Controls {
		c.await(ctx, c.ran(ctx, s, effects, false, err))
		return inner, err
	}
	return c.watch(ctx, s, effects, inner), nil
}

// sendTimed is send, and measures what the statement costs without the cache. If a load would read the rows ahead, so does this.
func (q *query) sendTimed(ctx context.Context) (Rows, error) {
	began := time.Now()
	rows, err := q.send(ctx)
	if err != nil {
		q.statement.builtIn.Store(nil) // as in pass
		return nil, err
	}
	if q.key != "" {
		rows = q.conn.watch(ctx, q.statement, 0, rows)
	}
	q.statement.kind.payoff.NoteBare(q.key, time.Since(began))
	return rows, nil
}
