package pgxfence

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

const (
	beginQuery = `BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE`
	// nextTransaction keeps the level and the server of the last one.
	nextTransaction = `ROLLBACK AND CHAIN`
	// serverClock is in microseconds. It measures a statement without the delays of the network and of this process.
	serverClock = `SELECT (date_part('epoch', clock_timestamp()) * 1000000)::bigint`
	// startReading makes the transaction read-only.
	startReading = serverClock + ` WHERE set_config('transaction_read_only', 'on', true) = 'on'` + pgsql.OnPrimary
	// endClock follows the last load. Pgpool-II can hang if a statement that it has prepared on a standby follows one that fails.
	endClock = serverClock + pgsql.OnPrimary
	// statementsPerLoad counts startReading, the query, and the end of its transaction.
	statementsPerLoad = 3
)

// sending is the part of a trip on one connection.
type sending struct {
	conn    *pgx.Conn
	route   *route
	loads   []load
	results []loaded
}

// send sends the loads behind what a batch already has, and ends the transaction.
func (r *route) send(ctx context.Context, c *poolConn, batch *pgx.Batch, loads []load) ([]loaded, error) {
	s := sending{conn: c.conn.Conn(), route: r, loads: loads, results: make([]loaded, len(loads))}
	state := stateOf(s.conn)
	if state.preparesAll {
		r.preparesAll.Store(true)
	}
	parts := s.split(state)
	for i, part := range parts {
		end := nextTransaction
		if i == len(parts)-1 {
			end = "ROLLBACK"
		}
		if err := s.sendPart(ctx, batch, part, end); err != nil {
			clear(state.sent) // pgx forgets the statements of a failed batch
			return nil, err
		}
		batch = new(pgx.Batch)
	}
	for _, l := range loads {
		state.noteSent(l.statement)
	}
	return s.results, nil
}

// split returns the indexes of the loads for each batch. A statement that is new on the connection gets a batch of its own,
// because pgx prepares all new ones in one transaction:
//
//	1: a migration locks table a. 2: the trip prepares b, and waits for a. 3: the migration waits for b, and is aborted.
func (s *sending) split(state *connState) (parts [][]int) {
	var statements []string // of each part; empty for those that the connection knows
	for i, l := range s.loads {
		statement := l.statement
		if !state.describes || state.sent[statement] && !state.preparesAll {
			statement = ""
		}
		part := slices.Index(statements, statement)
		if part < 0 {
			part = len(parts)
			parts, statements = append(parts, nil), append(statements, statement)
		}
		parts[part] = append(parts[part], i)
	}
	return parts
}

// sendPart gives each load its own transaction, so it holds no lock while it waits for another one's, and sees no other one's
// settings:
//
//	1: an editor's load sets a local variable. 2: a guest's load follows in the same transaction.
//	3: row security shows it the draft.
func (s *sending) sendPart(ctx context.Context, batch *pgx.Batch, part []int, end string) error {
	queued := make([]*query, 0, len(part))
	clocks := make([]int64, 0, len(part)+1) // before each of those, and after the last
	var clock int64
	into := []any{&clock}
	readClock := func(reply pgx.BatchResults) error {
		err := reply.QueryRow().Scan(into...)
		clocks = append(clocks, clock)
		return err
	}
	batch.QueuedQueries = slices.Grow(batch.QueuedQueries, statementsPerLoad*len(part)+1)
	for _, i := range part {
		l := &s.loads[i]
		args, invalid, err := l.parameters.prepare(ctx, s.conn, l.request)
		if err != nil {
			return err
		}
		if invalid != nil {
			s.results[i].err = invalid
			continue
		}
		if len(queued) > 0 {
			batch.Queue(nextTransaction)
		}
		queued = append(queued, l.query)
		batch.Queue(startReading).Fn = readClock
		batch.Queue(l.statement, args...).Query(func(rows pgx.Rows) (err error) {
			s.results[i].rows, err = l.collect(rows)
			return err
		})
	}
	batch.Queue(endClock).Fn = readClock
	batch.Queue(end)
	if err := s.conn.SendBatch(ctx, batch).Close(); err != nil {
		return s.explain(ctx, queued, err)
	}
	s.measure(queued, clocks)
	return nil
}

func (s *sending) explain(ctx context.Context, queued []*query, err error) error {
	migrated := false
	for _, q := range queued {
		migrated = q.parameters.disagree(err) || migrated
	}
	if migrated {
		return fmt.Errorf("%w: %w", rules.ErrMigrated, err)
	}
	return pgsql.QueryError(ctx, session{s.conn.PgConn()}, err)
}

func (s *sending) measure(queued []*query, clocks []int64) {
	for first, q := range queued {
		if slices.Index(queued, q) < first {
			continue
		}
		loads, micros := 0, int64(0)
		for i := first; i < len(queued); i++ {
			if queued[i] == q {
				loads++
				micros += clocks[i+1] - clocks[i]
			}
		}
		s.route.Measured(&q.costs[s.route.number], loads, time.Duration(micros)*time.Microsecond)
	}
}
