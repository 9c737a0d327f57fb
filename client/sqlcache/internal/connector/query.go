package connector

import (
	"context"
	"database/sql/driver"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/compound"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/relay"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

type freshKey struct{}

// Fresh is sqlcache.Fresh.
func Fresh(ctx context.Context) context.Context { return context.WithValue(ctx, freshKey{}, true) }

// maxResult is the size in bytes beyond which a result is streamed, and not cached.
const maxResult = 512 << 10

// query is one call of QueryContext.
type query struct {
	conn      *conn
	statement *statement
	text      string
	args      []driver.NamedValue
	prepared  *prepared // or nil

	read compound.Read
	hit  *rows

	// The result of its own load.
	loaded bool
	rows   driver.Rows
	err    error
}

func (q *query) run(ctx context.Context) (driver.Rows, error) {
	if q.statement.IsQuery {
		q.conn.resolveState(ctx)
	}
	// A loader of a typed cache, or a write function, must see the present rows.
	if q.statement.kind == nil || q.conn.state != sqldeps.Idle || hook.ScopeOf(ctx) != nil || ctx.Err() != nil {
		return q.pass(ctx)
	}
	key, cause := q.key(ctx)
	if cause == "" {
		result, err := q.get(ctx, key)
		if copied, ok := result.(*rows); ok {
			return q.withScanner(ctx, copied)
		}
		return result, err
	}
	began := time.Now()
	rows, err := q.pass(ctx)
	q.conn.connector.hooks.CountDirect(ctx, q.statement.kind.Name, string(cause), began, err)
	return rows, err
}

// withScanner returns rows that scan as the driver's do. If the copied rows cannot, it asks the database.
func (q *query) withScanner(ctx context.Context, copied *rows) (driver.Rows, error) {
	if scanning, ok := q.conn.scanning(copied); ok {
		return scanning, nil
	}
	q.statement.unscannable.Store(true)
	if err := copied.Close(); err != nil {
		return nil, err
	}
	return q.pass(ctx)
}

// key returns the key of the query, or why it is not cached.
func (q *query) key(ctx context.Context) (string, client.MissCause) {
	k, s := q.conn.connector, q.statement
	switch nonce := k.tracked.Nonce(); {
	case ctx.Value(freshKey{}) != nil, q.conn.unwrapped:
		return "", client.MissBypassed
	case q.conn.opaque, s.unscannable.Load():
		return "", client.MissRefused
	case nonce == "":
		return "", client.MissUnavailable
	case k.isBehind():
		return "", client.MissUnconfirmed
	case !k.statements.isRipe(s, nonce):
		return "", client.MissNew
	}
	accepted, err := k.tracked.Examine(ctx, s.plain)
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
	case accepted.Session == "" || accepted.Session != q.conn.sessionState(ctx):
		if !q.conn.altered { // the settings of the role may have changed since the derivation
			k.tracked.Doubt(s.plain)
		}
		return "", client.MissSession
	}
	key, ok := keyOf(s, q.conn.name, accepted.Session+q.conn.session.settings, q.args)
	if !ok {
		return "", client.MissRefused
	}
	return key, ""
}

// send gives the query to the driver as the program has written it.
func (q *query) send(ctx context.Context) (driver.Rows, error) {
	if q.prepared != nil {
		return q.prepared.send(ctx, q.args)
	}
	return q.conn.inner.QueryContext(ctx, q.text, q.args)
}

// pass asks the database. It finds the effects first, because package sql fails the rows of a committed write if its context ends during a wait.
func (q *query) pass(ctx context.Context) (driver.Rows, error) {
	c, s := q.conn, q.statement
	effects := c.effectsOf(ctx, s)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	inner, err := q.send(ctx)
	if err != nil || effects == 0 && !s.Controls {
		c.await(ctx, c.ran(s, effects, false, err))
		return inner, err
	}
	return c.watch(ctx, s, effects, inner), nil
}

// get uses GetMulti, because that calls the loader in the caller's goroutine, and so never beyond the call.
func (q *query) get(ctx context.Context, key string) (driver.Rows, error) {
	k, kind := q.conn.connector, q.statement.kind
	q.read.Begin(ctx, &kind.Source, q)
	q.read.Guess(key)
	patience := k.hooks.Patience(ctx)
	if timeout := q.conn.session.timeout; timeout > 0 {
		patience, q.read.Hurried = min(patience, timeout), true
	}
	results, err := k.client.GetMulti(ctx, []string{key}, func(loading context.Context, _ []string) (map[string]client.Value, error) {
		return map[string]client.Value{key: q.load(ctx, loading, key)}, nil
	}, client.WithKind(kind.Name), client.WithMaxWait(within(ctx, patience)), hook.WithRead[client.GetOption](&q.read.Read))
	v := results[key].Value
	if err == nil && q.err == nil {
		q.read.End(ctx, key, &v)
	}
	switch {
	case q.loaded:
		return q.rows, q.err
	case !compound.IsHit(&v):
		q.hit = decode(v.Flags, v.Data)
	}
	if q.hit == nil {
		return q.pass(ctx)
	}
	k.statements.noteHit()
	return q.hit, nil
}

// Check implements hook.Judge.
func (q *query) Check(ctx context.Context, hits []*hook.Hit) {
	q.read.CheckParts(ctx, hits)
	q.hit = nil
	for _, h := range hits {
		if h.Cause == "" {
			if q.hit = decode(h.Flags, h.Data); q.hit == nil {
				compound.Reject(h, client.MissFormat)
			}
		}
	}
}

func (q *query) Admit(key string) bool { return q.read.Admit(key) }

var errUntracked = errors.New("the query runs as it is")

// load sets the caller's own result. Other callers get it only if it is complete and can be cached.
func (q *query) load(ctx, loading context.Context, key string) client.Value {
	c, private := q.conn, client.Value{Unshared: q}
	loading, recorder := q.statement.kind.Record(loading, key)
	var described columns
	l := c.connector.tracked.Borrow(loading, borrowed{c.inner}, c.session.state, maxResult)
	tracked, err := track.Query(loading, l, q.text, relay.Arguments(q.args), func(on track.Conn, text string) (track.Source[[]driver.Value], error) {
		if on == nil {
			return nil, errUntracked
		}
		inner, err := c.inner.QueryContext(loading, text, q.args)
		if err != nil {
			return nil, err
		}
		described = columnsOf(inner)
		return source{inner, len(described)}, nil
	})
	const readOnly = "25006" // since its derivation, a view has been replaced by one that writes
	if q.loaded, q.err = true, err; err == errUntracked || sqldeps.State(err) == readOnly {
		q.rows, q.err = q.pass(ctx)
	}
	if err != nil {
		return private
	}
	q.rows = &rows{columns: described, next: tracked.Next, close: tracked.Close}
	all, ok := tracked.All()
	v := client.Value{TTL: c.connector.options.TTL - rand.N(c.connector.options.TTL/10+1)}
	if ok {
		v.Data, ok = encode(described, all)
	}
	if !ok || recorder.Join(key, &v) != nil || v.Flags&reserved.FlagParts == 0 {
		return private
	}
	return v
}
