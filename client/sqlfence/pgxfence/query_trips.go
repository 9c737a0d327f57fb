package pgxfence

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlfence/internal/groups"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

// query is the statement of one loader.
type query struct {
	statement    string
	takesSeveral bool
	parameters   parameters
	costs        [2]groups.Statement // by route.number
}

func newQuery(statement string) *query {
	text := sqltext.Parse(statement, sqltext.Postgres)
	q := &query{statement: statement, takesSeveral: text.TakesSeveral()}
	q.parameters.statement = statement
	q.parameters.isName = text.IsName()
	return q
}

// collector converts rows to a slice.
type collector func(pgx.Rows) (any, error)

// collectorOf converts all rows if isLast is nil.
func collectorOf[V any](scan pgx.RowToFunc[V], isLast func(V) bool) collector {
	return func(rows pgx.Rows) (any, error) {
		defer rows.Close()
		var list []V
		for rows.Next() {
			row, err := scan(rows)
			if err != nil {
				return nil, err
			}
			list = append(list, row)
			if isLast != nil && isLast(row) {
				rows.Close()
			}
		}
		return list, rows.Err()
	}
}

// load is one run of a query.
type load struct {
	*query
	request
}

// loaded is the result of one load.
type loaded struct {
	rows  any
	err   error       // of its arguments
	place scope.Place // of a trip to a replica; it has rows only with scope.OnReplica
}

// route is the way to the primary, or to the replicas. Each has its own groups, because a key that is being written must not be
// read on a replica.
type route struct {
	groups.Queue[load, loaded]
	number      int
	hasHooks    atomic.Bool // one of its pools has them
	preparesAll atomic.Bool // one of its connections has shown that, so statements that shared a trip would be split anyway
}

func newRoute(number int, hasRoom func() bool) *route {
	r := &route{number: number}
	r.HasRoom = hasRoom
	r.Mixes = func() bool { return !r.preparesAll.Load() }
	return r
}

func (r *route) use(pools ...*pgxpool.Pool) {
	r.hasHooks.Store(slices.ContainsFunc(pools, seesCallers))
}

func (r *route) run(ctx context.Context, l load, trip groups.Trip[load, loaded]) (loaded, error) {
	if r.hasHooks.Load() || scope.Of(ctx).HoldsConnection() { // the gate must know that a load is nested
		return trip.Alone(ctx, l)
	}
	return r.Do(ctx, &l.costs[r.number], l, trip)
}

// seesCallers reports whether a pool has hooks that get the context of each caller. Its loads share no trips:
//
//	1: a hook sets Ann's tenant on the connection. 2: Bob's statement runs there.
func seesCallers(pool *pgxpool.Pool) bool {
	config := pool.Config()
	_, isPassive := config.ConnConfig.Tracer.(hook.PassiveTracer)
	hasOwnTracer := config.ConnConfig.Tracer != nil && !isPassive
	//lint:ignore SA1019 programs still set BeforeAcquire
	return config.BeforeAcquire != nil || config.PrepareConn != nil || hasOwnTracer
}

// rowsOf runs a request whose collector was made for V.
func rowsOf[V any](ctx context.Context, f *Fence, q *query, r request) (rows []V, err error) {
	err = rules.RepeatMigrated(ctx, func(rules.Attempt) error {
		result, err := f.run(ctx, load{q, r})
		rows, _ = result.rows.([]V)
		return cmp.Or(err, result.err)
	})
	return rows, err
}

func (f *Fence) run(ctx context.Context, l load) (result loaded, _ error) {
	done, err := f.replicas.Route(ctx, func(log *slog.Logger) (_ scope.Place, err error) {
		deadline, _ := ctx.Deadline()
		result, err = f.toReplicas.run(ctx, l, f.tripToReplica(deadline, log))
		if err != nil && ctx.Err() != nil {
			return scope.Failed, err
		}
		return result.place, err
	})
	if !done {
		result, err = f.toPrimary.run(ctx, l, f.tripToPrimary)
	}
	return result, err
}

func (f *Fence) tripToReplica(deadline time.Time, log *slog.Logger) groups.Trip[load, loaded] {
	return func(ctx context.Context, closeGroup func() []load) (results []loaded, _ error) {
		place, err := f.replicas.Run(ctx, log, replicas.Job[*poolConn]{
			OneStatement: true,
			Deadline:     deadline,
			CloseGroup:   func() { _ = closeGroup() },
			Read: func(ctx context.Context, c *poolConn) (err error) {
				results, err = f.toReplicas.send(ctx, c, new(pgx.Batch), closeGroup())
				return err
			},
		})
		if place != scope.OnReplica {
			return slices.Repeat([]loaded{{place: place}}, len(closeGroup())), nil
		}
		return results, err
	}
}

var errLeftOpen = errors.New("sqlfence: closed a connection of the pool, because a transaction was left open on it")

// tripToPrimary runs a group of loads on the primary in one round trip, with the guards of pgsql.BeginQuery.
func (f *Fence) tripToPrimary(ctx context.Context, closeGroup func() []load) (results []loaded, err error) {
	err = f.gate.Read(ctx, false, func(ctx context.Context, begun func()) error {
		conn, err := f.pool.Acquire(ctx)
		if err != nil {
			return err
		}
		defer conn.Release() // the pool closes a connection that is in a transaction
		begun()
		if conn.Conn().PgConn().TxStatus() != 'I' {
			return errLeftOpen
		}
		var batch pgx.Batch
		batch.Queue(beginQuery).Fn = func(reply pgx.BatchResults) error {
			_, err := reply.Exec()
			return pgsql.ExplainReplica(err)
		}
		pooled := &poolConn{conn: conn}
		results, err = f.toPrimary.send(ctx, pooled, &batch, closeGroup())
		if errors.Is(err, rules.ErrReplica) {
			_ = conn.Conn().Close(ctx) // the next connection may lead to the primary
		} else if err != nil {
			rollback(pooled)
		}
		return err
	})
	return results, err
}
