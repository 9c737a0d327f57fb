package connector

import (
	"context"
	"database/sql/driver"
	"errors"
	"math"
	"math/rand/v2"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/relay"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// cachedQuery is a query that asks the cache, and its hook.Caller.
type cachedQuery struct {
	query
	hook.Read
	ctx     context.Context // the program's, which does not mark a loader
	keys    [1]string
	results [1]base.Result

	loaded bool // rows and err are from its own load
	rows   driver.Rows
	err    error
}

// get reads through the cache. The loader runs in the caller's goroutine, because it uses the caller's connection.
func (q *query) get(ctx context.Context) (driver.Rows, error) {
	k := q.conn.connector
	c := &q.conn.cached
	defer func() { *c = cachedQuery{} }()
	c.query, c.ctx, c.keys[0] = *q, ctx, q.key
	c.Read = hook.Read{
		Source:   &q.statement.kind.Source,
		Payoff:   q.statement.kind.payoff,
		Caller:   c,
		Keys:     c.keys[:],
		Results:  c.results[:],
		Plan:     q.plan,
		InCaller: true,
		InMemory: true,
		MaxWait:  max(track.Within(ctx, math.MaxInt64), 1),
		Timeout:  q.conn.session.timeout,
	}
	k.hooks.Read(ctx, &c.Read)
	switch copied, tracked := c.rows.(*rows); {
	case tracked:
		return q.withScanner(ctx, copied)
	case c.loaded:
		return c.rows, c.err
	case c.results[0].Err != nil:
		return q.pass(ctx)
	}
	k.statements.noteHit()
	return q.withScanner(ctx, &cursor{result: c.Decoded.(*result)})
}

var errNoResult = errors.New("the value is no result of a query")

func (q *cachedQuery) Decode(_ context.Context, _ string, v base.Value) error {
	if q.loaded {
		return q.err
	}
	decoded := decode(v.Flags, v.Data)
	if decoded == nil {
		return errNoResult
	}
	q.Decoded = decoded
	return nil
}

func (q *cachedQuery) Loader(later bool) base.Loader {
	if later {
		return q.repetition()
	}
	return q.load
}

// load sets the caller's own result. Other callers get it only if it is complete and can be cached.
func (q *cachedQuery) load(loading context.Context, _ []string) ([]base.Result, error) {
	const readOnly = "25006" // since its derivation, a view has been replaced by one that writes
	var v base.Value
	q.loaded = true
	q.rows, v, q.err = q.track(loading)
	if q.err == errUntracked || sqldeps.State(q.err) == readOnly {
		q.rows, q.err = q.pass(q.ctx)
	}
	return []base.Result{{Value: v}}, nil
}

var errUntracked = errors.New("the query runs as it is")

// track runs the query after it has read the markers. It returns the rows, and the same as a value for the cache.
func (q *query) track(loading context.Context) (driver.Rows, base.Value, error) {
	c, v := q.conn, base.Value{Unshared: true}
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
	if err != nil {
		return nil, v, err
	}
	if all, complete := tracked.All(); complete {
		if data, exact := encode(described, all); exact {
			v = base.Value{Data: data, TTL: c.connector.options.TTL - rand.N(c.connector.options.TTL/10+1)}
		}
	}
	if v.Unshared != nil && tracked.Err() == nil {
		q.statement.kind.payoff.Advise(adviceResult)
	}
	return &rows{columns: described, next: tracked.Next, close: tracked.Close}, v, nil
}
