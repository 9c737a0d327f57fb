package replicas

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/sqlfence/internal/gate"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/internal/nap"
)

// replica is one pool, which may lead to several servers.
type replica[C Conn] struct {
	set    *Set[C]
	pool   Pool[C]
	gate   *gate.Gate
	pings  question[position]
	health health
	seen   atomic.Pointer[lastPosition] // spares loads the check while the primary has not moved on
}

// stepLimit is how long a load waits for its transaction, and for the end of it.
const stepLimit = 500 * time.Millisecond

func newReplica[C Conn](s *Set[C], pool Pool[C], number int) *replica[C] {
	r := &replica[C]{set: s, pool: pool, gate: gate.New(pool.Limit)}
	r.health.number = number
	r.pings.limit = func() time.Duration {
		if limit := pool.Limit(); limit > 0 && pool.InUse() >= limit { // slow loads may hold all connections
			return workLimit
		}
		return answerLimit
	}
	r.pings.ask = func(ctx context.Context) (position, error) {
		conn, p, err := firstUse(ctx, pool, s.dialect.replica)
		if err == nil {
			conn.Release()
		}
		return p, err
	}
	return r
}

// status returns scope.OnReplica if loads may try the replica. If not, it may start a probe.
func (r *replica[C]) status(log *slog.Logger) scope.Place {
	place, probe := r.health.status(time.Now())
	if probe {
		go func() { r.health.probed(r.probe(), time.Now(), log) }()
	}
	return place
}

// probe tests the replica by the steps of a load, without a loader.
func (r *replica[C]) probe() error {
	ctx := context.Background()
	wanted, err := awaitPosition(ctx, r.set.positions.next())
	if err != nil {
		return err
	}
	tx, err := within(ctx, 2*answerLimit, func(ctx context.Context) (*transaction[C], error) {
		return r.begin(ctx, wanted, purpose{probe: true})
	}, (*transaction[C]).end)
	if err != nil {
		return err
	}
	err = r.confirmation(wanted, tx.at)(ctx)
	r.finish(ctx, tx, err)
	return err
}

// load is Set.Run for this replica. A single load asks for the position at once. A group asks when it is admitted, so that
// it stays open while it waits.
func (r *replica[C]) load(ctx context.Context, log *slog.Logger, job Job[C]) (place scope.Place, result error) {
	var pending *answer[position]
	if job.CloseGroup == nil {
		pending = r.set.positions.next()
		if _, err := awaitPosition(ctx, pending); err != nil {
			return r.report(ctx, err, log), nil
		}
	}
	place = scope.Failed
	admitted := false
	// If the gate fails, its pool is exhausted. It would also repeat a load whose nested loads have had to use the primary.
	_ = r.gate.Read(ctx, true, func(ctx context.Context, begun func()) error {
		begun()
		if admitted {
			return nil
		}
		admitted = true
		place = r.status(log) // it may have failed meanwhile
		if place != scope.OnReplica {
			return nil
		}
		if pending == nil {
			pending = r.set.positions.next(job.CloseGroup)
		}
		wanted, replicaErr := awaitPosition(ctx, pending)
		if replicaErr == nil {
			result, replicaErr = r.run(ctx, wanted, job)
		}
		place = r.report(ctx, replicaErr, log)
		return nil
	})
	return place, result
}

func (r *replica[C]) report(ctx context.Context, replicaErr error, log *slog.Logger) scope.Place {
	if ctx.Err() == nil && replicaErr != errHurried {
		r.health.loaded(replicaErr, time.Now(), log)
	} else if replicaErr != nil {
		go r.probeForHang(log)
	}
	return placeOf(replicaErr)
}

var errHurried = errors.New("the load cannot wait any longer")

// probeForHang pings the replica after a load has left early. Otherwise callers with short deadlines would never learn of a hang.
func (r *replica[C]) probeForHang(log *slog.Logger) {
	if _, err := r.pings.next().wait(context.Background()); err == errNoAnswer {
		r.health.loaded(err, time.Now(), log)
	}
}

// open begins the transaction of a load, and leaves half of the caller's time for the primary.
func (r *replica[C]) open(ctx context.Context, wanted position, job Job[C]) (*transaction[C], error) {
	limit := stepLimit
	if !job.Deadline.IsZero() {
		limit = min(limit, time.Until(job.Deadline)/2)
	}
	tx, err := within(ctx, limit, func(ctx context.Context) (*transaction[C], error) {
		return r.begin(ctx, wanted, purpose{oneStatement: job.OneStatement})
	}, (*transaction[C]).end)
	if err == errNoAnswer && limit < stepLimit {
		return nil, errHurried
	}
	return tx, err
}

// run returns the error of the job, which counts only if the replica had none.
func (r *replica[C]) run(ctx context.Context, wanted position, job Job[C]) (result, replicaErr error) {
	tx, replicaErr := r.open(ctx, wanted, job)
	if replicaErr != nil {
		return nil, replicaErr
	}
	defer func() { r.finish(ctx, tx, replicaErr) }()
	confirm := r.confirmation(wanted, tx.at)
	watched, stop := r.watch(ctx)
	defer stop()
	result = job.Read(watched, tx.conn)
	if result != nil && ctx.Err() != nil {
		return nil, ctx.Err() // not even a missing row is confirmed
	}
	replicaErr = r.blame(watched, tx, result)
	if replicaErr != nil {
		return nil, replicaErr
	}
	return result, confirm(ctx)
}

// confirmation asks the primary again if the replica is beyond the last answer. The function waits for the result.
func (r *replica[C]) confirmation(earlier, at position) func(context.Context) error {
	if earlier.covers(at) {
		return func(context.Context) error { return nil }
	}
	pending := r.set.positions.next()
	return func(ctx context.Context) error {
		later, err := awaitPosition(ctx, pending)
		if err == nil && !later.covers(at) {
			return errAhead
		}
		return err
	}
}

// watch returns a context that also ends if the replica hangs. A statement that is only slow goes on.
func (r *replica[C]) watch(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(stepLimit, func() {
		for ctx.Err() == nil {
			if _, err := r.pings.next().wait(ctx); err == errNoAnswer {
				cancel(err)
			}
			_ = nap.Sleep(ctx, answerLimit)
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// ownStates are the classes of SQLSTATE that a loader would get from every server: errors of its data, and those that its functions raise.
var ownStates = []string{"21", "22", "23", "45", "P0"}

// blame returns an error if the replica may have caused the error of a loader.
func (r *replica[C]) blame(ctx context.Context, tx *transaction[C], err error) error {
	if err == nil || errors.Is(err, sql.ErrNoRows) || errors.Is(err, rules.ErrMigrated) {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if state := r.set.dialect.state(err); len(state) == 5 {
		if slices.Contains(ownStates, state[:2]) {
			return nil
		}
		return err
	}
	if _, lost := tx.conn.Exec(ctx, "SELECT 1"); lost != nil {
		return err
	}
	return nil
}

// finish ends a transaction beside the fill of its value.
func (r *replica[C]) finish(ctx context.Context, tx *transaction[C], replicaErr error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if replicaErr == errAhead || replicaErr == errNoAnswer {
			tx.conn.Discard()
		} else {
			tx.end()
		}
	}()
	scope.Of(ctx).CleanUp(func() {
		select {
		case <-done:
		case <-time.After(stepLimit):
		}
	})
}
