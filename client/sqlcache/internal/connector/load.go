package connector

import (
	"context"
	"database/sql/driver"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/leasecache/leasecache/client/internal/admission"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/relay"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// A cache miss has two results. The caller gets rows, which may still be streaming from its connection,
// or the driver's error. The cache and the other callers that wait for the same key get an encoded
// value, but only if the result is complete and cacheable.

// ownLoad is the result of a cache miss for the caller that has run the query.
type ownLoad struct {
	outcome  loadOutcome
	rows     Rows
	err      error
	bareTime time.Duration // how long the query would have taken without the cache
}

type loadOutcome int

const (
	notLoaded  loadOutcome = iota // this caller has not been asked to load
	gotNoConn                     // see query.acquireForLoad
	ranTracked                    // the query ran after its markers were read, and its rows are copies
	ranPlain                      // the query ran as it would without the cache
)

// uncacheable tells the client that a load has no value to cache. The client then releases the lease,
// and the callers that were waiting run the query themselves.
var uncacheable = base.Value{Unshared: true}

var (
	errNoConn    = errors.New("the load has no connection with the session of its key")
	errUntracked = errors.New("the query runs as it is")
)

// load is the base.Loader of a query. It keeps the caller's own result in q.own.
func (q *cachedQuery) load(loading context.Context, _ []string) ([]base.Result, error) {
	value := uncacheable
	began := time.Now()
	c, ok := q.acquireForLoad(q.ctx)
	waited := time.Since(began) // the program would wait for a connection without the cache too
	if ok {
		q.own, value = q.loadOn(loading, c)
	} else {
		q.own = ownLoad{outcome: gotNoConn, err: errNoConn}
	}
	q.own.bareTime += waited
	return []base.Result{{Value: value}}, nil
}

// loadOn runs the query so that its result can be cached. If that turns out to be impossible, it runs
// the query as the program has written it.
func (q *cachedQuery) loadOn(loading context.Context, c *Conn) (ownLoad, base.Value) {
	const readOnlyViolation = "25006" // since the derivation, a view has been replaced by one that writes
	began := time.Now()
	rows, value, err := q.runTracked(loading, c)
	if err == errUntracked || sqldeps.State(err) == readOnlyViolation {
		began = time.Now()
		rows, err = q.pass(q.ctx)
		return ownLoad{ranPlain, rows, err, time.Since(began)}, uncacheable
	}
	bareTime := time.Since(began) // the estimate for a statement that has failed, or has more rows
	if guarded := admission.MeterOf(loading).StatementTime(); guarded > 0 {
		bareTime = q.Payoff.BareTime(q.key, guarded)
	}
	return ownLoad{ranTracked, rows, err, bareTime}, value
}

// runTracked reads the markers that the query depends on, and then runs it. It returns the rows, and
// the value to cache, which may be uncacheable. If the markers are not available, it returns
// errUntracked without running the query.
func (q *query) runTracked(loading context.Context, c *Conn) (Rows, base.Value, error) {
	var columns []Column
	send := func(on track.Conn, text string) (track.Source[[]driver.Value], error) {
		if on == nil {
			return nil, errUntracked
		}
		sent, err := c.backend.Send(loading, text, q.Args)
		if err != nil {
			return nil, err
		}
		columns = sent.Columns()
		return rowCopier{sent, len(columns)}, nil
	}
	load := q.connector.tracked.Borrow(loading, c.borrowed(), c.reading.state, maxResult)
	tracked, err := track.Query(loading, load, q.Text, relay.Arguments(q.Args), send)
	if err != nil {
		return nil, uncacheable, err
	}

	rows := &loadedRows{columns: columns, next: tracked.Next, close: tracked.Close}
	if all, isComplete := tracked.All(); isComplete {
		if data, isExact := encode(columns, all); isExact {
			ttl := q.connector.options.TTL
			return rows, base.Value{Data: data, TTL: ttl - rand.N(ttl/10+1)}, nil
		}
	}
	if tracked.Err() == nil {
		q.connector.reportObstacle(q.statement.kind, unstorableResult, errSeeTop)
	}
	return rows, uncacheable, nil
}
