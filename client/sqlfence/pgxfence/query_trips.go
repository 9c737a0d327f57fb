package pgxfence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlfence/internal/groups"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

// query runs the loads of one statement. Each route has its own groups, because a key that is being written must not be read on a replica.
type query[V any] struct {
	fence        *Fence
	statement    string
	scan         pgx.RowToFunc[V]
	takesSeveral bool
	parameters   parameters

	primary, replica groups.Queue[request, loaded[V]]
}

func newQuery[V any](f *Fence, statement string, scan pgx.RowToFunc[V]) *query[V] {
	text := sqltext.Parse(statement, sqltext.Postgres)
	q := &query[V]{fence: f, statement: statement, scan: scan, takesSeveral: text.TakesSeveral()}
	q.parameters.statement = statement
	q.parameters.isName = text.IsName()
	q.primary.HasRoom = func() bool { return f.gate.HasRoom() }
	q.replica.HasRoom = func() bool { return f.replicas.HasRoom() }
	return q
}

// loaded is the result of one load.
type loaded[V any] struct {
	rows  []V
	err   error       // of its arguments
	place scope.Place // of a trip to a replica; it has rows only with scope.OnReplica
}

// seesCallers reports whether a pool has hooks that get the context of each caller. Its loads share no trips:
//
//	1: a hook sets Ann's tenant on the connection. 2: Bob's statement runs there.
func seesCallers(pool *pgxpool.Pool) bool {
	config := pool.Config()
	//lint:ignore SA1019 programs still set BeforeAcquire
	return config.BeforeAcquire != nil || config.PrepareConn != nil || config.ConnConfig.Tracer != nil
}

func (q *query[V]) load(ctx context.Context, r request) (rows []V, err error) {
	err = rules.RepeatMigrated(ctx, func(rules.Attempt) error {
		rows, err = q.loadOnce(ctx, r)
		return err
	})
	return rows, err
}

func (q *query[V]) loadOnce(ctx context.Context, r request) ([]V, error) {
	run := func(queue *groups.Queue[request, loaded[V]], hooks bool, trip groups.Trip[request, loaded[V]]) (loaded[V], error) {
		if hooks || scope.Of(ctx).HoldsConnection() { // the gate must know that a load is nested
			return trip.Alone(ctx, r)
		}
		return queue.Do(ctx, r, trip)
	}
	var result loaded[V]
	done, err := q.fence.replicas.Route(ctx, func(log *slog.Logger) (_ scope.Place, err error) {
		deadline, _ := ctx.Deadline()
		result, err = run(&q.replica, q.fence.replicaHooks.Load(), q.tripToReplica(deadline, log))
		if err != nil && ctx.Err() != nil {
			return scope.Failed, err
		}
		return result.place, err
	})
	if !done {
		result, err = run(&q.primary, q.fence.primaryHooks, q.tripToPrimary)
	}
	return result.rows, cmp.Or(err, result.err)
}

func (q *query[V]) tripToReplica(deadline time.Time, log *slog.Logger) groups.Trip[request, loaded[V]] {
	return func(ctx context.Context, closeGroup func() []request) (results []loaded[V], _ error) {
		place, err := q.fence.replicas.Run(ctx, log, replicas.Job[*poolConn]{
			OneStatement: true,
			Deadline:     deadline,
			CloseGroup:   func() { _ = closeGroup() },
			Read: func(ctx context.Context, c *poolConn) (err error) {
				results, err = q.send(ctx, c, new(pgx.Batch), closeGroup(), &q.replica)
				return err
			},
		})
		if place != scope.OnReplica {
			return slices.Repeat([]loaded[V]{{place: place}}, len(closeGroup())), nil
		}
		return results, err
	}
}

var errLeftOpen = errors.New("sqlfence: closed a connection of the pool, because a transaction was left open on it")

// tripToPrimary has the guards of pgsql.BeginQuery.
func (q *query[V]) tripToPrimary(ctx context.Context, closeGroup func() []request) (results []loaded[V], err error) {
	err = q.fence.gate.Read(ctx, false, func(ctx context.Context, begun func()) error {
		conn, err := q.fence.pool.Acquire(ctx)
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
		results, err = q.send(ctx, pooled, &batch, closeGroup(), &q.primary)
		if errors.Is(err, rules.ErrReplica) {
			_ = conn.Conn().Close(ctx) // the next connection may lead to the primary
		} else if err != nil {
			rollback(pooled)
		}
		return err
	})
	return results, err
}

const (
	beginQuery = `BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE`
	// nextTransaction keeps the level and the server of the last one.
	nextTransaction = `ROLLBACK AND CHAIN`
	// serverClock is in microseconds. It measures a statement without the delays of the network and of this process.
	serverClock = `SELECT (date_part('epoch', clock_timestamp()) * 1000000)::bigint`
	// startReading calls a volatile function, after which Pgpool-II sends the whole transaction to the primary.
	startReading = serverClock + ` WHERE set_config('transaction_read_only', 'on', true) = 'on'`
)

// send adds the loads and the transaction's end to a batch, and sends it. Each load gets its own transaction:
//
//	1: an editor's load sets a local variable. 2: a guest's load follows in the same transaction. 3: row security shows it the draft.
func (q *query[V]) send(ctx context.Context, c *poolConn, batch *pgx.Batch, loads []request, queue *groups.Queue[request, loaded[V]]) ([]loaded[V], error) {
	conn := c.conn.Conn()
	var began, ended int64
	results := make([]loaded[V], len(loads))
	queued := 0
	for i, r := range loads {
		args, invalid, err := q.parameters.prepare(ctx, conn, r)
		if err != nil {
			return nil, err
		}
		if invalid != nil {
			results[i].err = invalid
			continue
		}
		if queued == 0 {
			batch.Queue(startReading).QueryRow(func(row pgx.Row) error { return row.Scan(&began) })
		} else {
			batch.Queue(nextTransaction)
			batch.Queue(startReading)
		}
		queued++
		batch.Queue(q.statement, args...).Query(func(rows pgx.Rows) (err error) {
			results[i].rows, err = q.collect(rows, r.onlyFirst)
			return err
		})
	}
	if queued == 0 {
		return results, nil
	}
	batch.Queue(serverClock).QueryRow(func(row pgx.Row) error { return row.Scan(&ended) })
	batch.Queue("ROLLBACK")
	if err := conn.SendBatch(ctx, batch).Close(); err != nil {
		if q.parameters.disagree(err) {
			return nil, fmt.Errorf("%w: %w", rules.ErrMigrated, err)
		}
		return nil, pgsql.QueryError(ctx, session{conn.PgConn()}, err)
	}
	queue.Measured(queued, time.Duration(ended-began)*time.Microsecond)
	return results, nil
}

func (q *query[V]) collect(rows pgx.Rows, onlyFirst bool) (list []V, _ error) {
	defer rows.Close()
	for rows.Next() {
		row, err := q.scan(rows)
		if err != nil {
			return nil, err
		}
		list = append(list, row)
		if onlyFirst {
			rows.Close()
		}
	}
	return list, rows.Err()
}
