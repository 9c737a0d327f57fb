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
	q := query{Call: call, connector: c.connector, held: c, statement: c.connector.statements.get(call.Text)}
	if q.statement.IsQuery {
		c.resolveState(ctx)
	}
	q.session = c.lastSession()
	return q.run(ctx)
}

// query is a Call in progress. Looking it up in the cache needs only its session. The methods that talk
// to the database get their connection from acquire or acquireForLoad.
type query struct {
	Call
	connector *Connector
	statement *statement
	session   session

	held   *Conn  // the connection that the query holds; a query on a pool starts without one
	lender Lender // nil unless the query runs on a pool

	// given is the program's context. A query that cannot be cached makes a page uncacheable only if
	// this is the context of the page's request.
	given  context.Context
	inPage bool   // the caller is the handler of a cached page
	key    string // empty unless the query can be cached
	plan   admission.Plan
	// admitted is taken after the check for late barriers, because an in-process copy must reflect all
	// writes that were confirmed by then.
	admitted time.Time
}

func (q *query) run(ctx context.Context) (Rows, error) {
	q.given, ctx = ctx, scope.Adopt(ctx)
	around := scope.Of(ctx)
	q.inPage = around.IsPage()
	needsPresentRows := around != nil && !q.inPage // as a loader of a typed cache does, or a write function
	if q.statement.kind == nil || needsPresentRows || ctx.Err() != nil {
		return q.pass(q.given)
	}
	if spent := q.connector.barriers.TakeDatabaseTime(); spent != 0 {
		q.statement.kind.payoff.AddOverhead(spent)
	}
	cause := q.admit(ctx)
	if cause == client.MissSession && q.held == nil { // another connection may have the statement's session
		return q.restartOnConn(q.given)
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
	q.connector.hooks.CountDirect(ctx, q.statement.kind.Name, string(cause), began, err)
	return rows, err
}

func (c *Conn) canScan(columns []Column) bool { return c.CanScan == nil || c.CanScan(columns) }

// unlessUnscannable returns the copied rows of a hit or a load. If only the driver can scan their
// columns, it runs the query again without the cache.
func (q *query) unlessUnscannable(ctx context.Context, copied Rows) (Rows, error) {
	if q.held == nil || q.held.canScan(copied.Columns()) { // see Traits.Portable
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
	s := q.statement
	derivedIn, cause := q.examine(ctx)
	if cause != "" {
		return cause
	}
	// The key assumes the session in which the statement was derived. Reading the actual session may
	// take a round trip, which is spared if the query bypasses the cache anyway.
	assumed := q.session.keyScope
	assumed.state = derivedIn
	key, err := keyOf(s, assumed, q.Args)
	if err != nil {
		q.connector.reportObstacle(s.kind, unusableArgument, err)
		return client.MissRefused
	}
	q.key = key
	q.admitted = time.Now()
	q.plan = s.kind.payoff.Plan(q.admitted, key)
	if q.inPage && !admission.MeterOf(ctx).Direct {
		q.plan = admission.Fill // the page takes the hits for which this query would be worth caching
	}
	if q.plan == admission.Bypass {
		return client.MissBypassed
	}

	if q.held != nil && derivedIn != "" {
		q.session = q.held.currentSession(ctx, s.kind.payoff, key)
	}
	switch {
	case derivedIn == "" || derivedIn != q.session.state:
		if q.held != nil && !q.held.altered { // the settings of the role may have changed since the derivation
			q.connector.tracked.ForgetDerivation(s.plain)
		}
		return client.MissSession
	case assumed.settings != q.session.settings:
		return q.admit(ctx)
	}
	return ""
}

// examine returns the state of the session in which the statement can be cached now, or why there is none.
func (q *query) examine(ctx context.Context) (sessionState string, _ client.MissCause) {
	k, s, held := q.connector, q.statement, q.held
	lineage := k.tracked.Lineage()
	switch {
	case held != nil && held.state != sqldeps.Idle:
		return "", client.MissTransaction
	case isFresh(ctx), held != nil && held.unwrapped:
		return "", client.MissBypassed
	case held != nil && held.Opaque:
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
func (q *query) send(ctx context.Context, c *Conn) (Rows, error) {
	if q.Sender != nil {
		return q.Sender.Send(ctx, q.Args)
	}
	return c.backend.Send(ctx, q.Text, q.Args)
}

// pass asks the database. It finds the effects first, because package sql fails the rows of a committed write if its context ends during a wait.
func (q *query) pass(ctx context.Context) (Rows, error) {
	c, err := q.acquire(ctx)
	if err != nil {
		return nil, err
	}
	s := q.statement
	c.beforeStatement(ctx, s)
	effects := c.effectsBefore(ctx, s)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if effects == 0 && s.kind != nil && c.state == sqldeps.Idle && s.kind.payoff.WantsBare(q.key) {
		return q.sendTimed(ctx, c)
	}
	start := time.Now()
	inner, err := q.send(ctx, c)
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
func (q *query) sendTimed(ctx context.Context, c *Conn) (Rows, error) {
	began := time.Now()
	rows, err := q.send(ctx, c)
	if err != nil {
		q.statement.builtIn.Store(nil) // as in pass
		return nil, err
	}
	if q.key != "" {
		rows = c.watch(ctx, q.statement, 0, rows)
	}
	q.statement.kind.payoff.NoteBare(q.key, time.Since(began))
	return rows, nil
}
