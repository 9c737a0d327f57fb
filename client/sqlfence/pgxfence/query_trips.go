package pgxfence

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/sqlfence/internal/groups"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/replicas"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// query runs the loads of one statement. Each route has its own groups, because a key that is being written must not be read on a replica.
type query[V any] struct {
	fence     *Fence
	statement string
	scan      pgx.RowToFunc[V]

	primary, replica groups.Queue[arguments, loaded[V]]
}

// arguments are the parameters of one load.
type arguments = []any

// loaded is the result of one load.
type loaded[V any] struct {
	rows  []V
	place hook.Place // of a trip to a replica; it has rows only with hook.OnReplica
}

// seesCallers reports whether a pool has hooks that get the context of each caller. Its loads share no trips:
//
//	1: a hook sets Ann's tenant on the connection. 2: Bob's statement runs there.
func seesCallers(pool *pgxpool.Pool) bool {
	config := pool.Config()
	//lint:ignore SA1019 programs still set BeforeAcquire
	return config.BeforeAcquire != nil || config.PrepareConn != nil || config.ConnConfig.Tracer != nil
}

func (q *query[V]) load(ctx context.Context, args arguments) ([]V, error) {
	run := func(queue *groups.Queue[arguments, loaded[V]], hooks bool, trip groups.Trip[arguments, loaded[V]]) (loaded[V], error) {
		if hooks || hook.HoldsConnection(ctx) { // the gate must know that a load is nested
			return trip.Alone(ctx, args)
		}
		return queue.Do(ctx, args, trip)
	}
	var result loaded[V]
	done, err := q.fence.replicas.Route(ctx, func(log *slog.Logger) (_ hook.Place, err error) {
		deadline, _ := ctx.Deadline()
		result, err = run(&q.replica, q.fence.replicaHooks.Load(), q.tripToReplica(deadline, log))
		if err != nil && ctx.Err() != nil {
			return hook.Failed, err
		}
		return result.place, err
	})
	if !done {
		result, err = run(&q.primary, q.fence.primaryHooks, q.tripToPrimary)
	}
	return result.rows, err
}

func (q *query[V]) tripToReplica(deadline time.Time, log *slog.Logger) groups.Trip[arguments, loaded[V]] {
	return func(ctx context.Context, closeGroup func() []arguments) (results []loaded[V], _ error) {
		place, err := q.fence.replicas.Run(ctx, log, replicas.Job[*poolConn]{
			OneStatement: true,
			Deadline:     deadline,
			CloseGroup:   func() { _ = closeGroup() },
			Read: func(ctx context.Context, c *poolConn) (err error) {
				results, err = q.send(ctx, c, new(pgx.Batch), closeGroup(), &q.replica)
				return err
			},
		})
		if place != hook.OnReplica {
			return slices.Repeat([]loaded[V]{{place: place}}, len(closeGroup())), nil
		}
		return results, err
	}
}

var errLeftOpen = errors.New("sqlfence: closed a connection of the pool, because a transaction was left open on it")

// tripToPrimary has the guards of pgsql.BeginQuery.
func (q *query[V]) tripToPrimary(ctx context.Context, closeGroup func() []arguments) (results []loaded[V], err error) {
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
	// serverClock is in microseconds. It measures a statement without the delays of the network and of this process.
	serverClock = `SELECT (date_part('epoch', clock_timestamp()) * 1000000)::bigint`
	// startReading calls a volatile function, after which Pgpool-II sends the whole transaction to the primary.
	startReading = serverClock + ` WHERE set_config('transaction_read_only', 'on', true) = 'on'`
)

// send adds the loads and the transaction's end to a batch, and sends it.
func (q *query[V]) send(ctx context.Context, c *poolConn, batch *pgx.Batch, loads []arguments, queue *groups.Queue[arguments, loaded[V]]) ([]loaded[V], error) {
	var began, ended int64
	results := make([]loaded[V], len(loads))
	batch.Queue(startReading).QueryRow(func(row pgx.Row) error { return row.Scan(&began) })
	for i, args := range loads {
		batch.Queue(q.statement, args...).Query(func(rows pgx.Rows) (err error) {
			results[i].rows, err = pgx.AppendRows(results[i].rows, rows, q.scan)
			return err
		})
	}
	batch.Queue(serverClock).QueryRow(func(row pgx.Row) error { return row.Scan(&ended) })
	batch.Queue("ROLLBACK")
	if err := c.conn.SendBatch(ctx, batch).Close(); err != nil {
		return nil, pgsql.QueryError(err)
	}
	queue.Measured(len(loads), time.Duration(ended-began)*time.Microsecond)
	return results, nil
}
