// Package replicas runs loads on replicas that have every commit which the primary had when the load began:
//
//	reader ── your position? ────▶ primary    loads that wait share the next question
//	reader ── have you passed it? ▶ replica   for some milliseconds at most, unless an earlier load has seen that
//	reader ── BEGIN, the loader ─▶ replica    on the same server, with a snapshot from after the check
//
// A position proves nothing on another history, such as the one of a staging copy. So a replica that is beyond the position must not be
// beyond the primary's next one. That question is asked while the loader runs.
//
// The DESIGN.md of package sqlfence has the reasons for each database.
package replicas

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
)

// Conn is a connection of a pool. Release or Discard ends its use.
type Conn interface {
	// Row runs a query that has one row, without NULL.
	Row(ctx context.Context, query string, into ...*string) error
	// Exec runs statements in one round trip, and returns the number of rows of the last one.
	Exec(ctx context.Context, statements ...string) (int64, error)
	// Guard is Exec for the statements that begin a transaction on PostgreSQL, and a last one with parameters.
	Guard(ctx context.Context, begin []string, guard string, args ...string) (int64, error)
	Rollback(ctx context.Context) error
	Release()
	// Discard closes the connection, so that the next one may lead to another server.
	Discard()
}

// Pool is a pool of the program.
type Pool[C Conn] struct {
	Connect func(context.Context) (C, error)
	Limit   func() int // 0 means none
	InUse   func() int
}

// Dialect has the statements of one kind of database. An error that only an operator can cure is a *warning.Cured.
type Dialect interface {
	// primary returns a position that covers every commit which the primary shows.
	primary(ctx context.Context, c Conn) (position, error)
	// replica returns a position whose commits the replica shows to each later snapshot.
	replica(ctx context.Context, c Conn) (position, error)
	// begin begins a read-only transaction, and returns the position of its server. That may be the zero value for another
	// server than the checked one. With chain, it replaces an open transaction, which keeps it on that server.
	begin(ctx context.Context, c Conn, checked position, oneStatement, chain bool) (position, error)
	// flush makes the primary send all of its log.
	flush(ctx context.Context, c Conn) error
	// state returns the SQLSTATE of a driver's error, or "".
	state(err error) string
}

// Set has the replicas of one primary.
type Set[C Conn] struct {
	dialect   Dialect
	positions question[position]
	flushes   question[struct{}]
	replicas  atomic.Pointer[[]*replica[C]]
	turn      atomic.Uint32
}

// answerLimit is how long a server may take to answer a question that costs it nothing.
const answerLimit = time.Second

// New returns a set without replicas.
func New[C Conn](d Dialect, primary Pool[C]) *Set[C] {
	s := &Set[C]{dialect: d}
	s.positions.limit = func() time.Duration { return answerLimit }
	s.positions.ask = func(ctx context.Context) (position, error) {
		conn, p, err := firstUse(ctx, primary, d.primary)
		if err == nil {
			conn.Release()
		}
		return p, err
	}
	s.flushes.limit = s.positions.limit
	s.flushes.ask = func(ctx context.Context) (struct{}, error) {
		conn, err := primary.Connect(ctx)
		if err != nil {
			return struct{}{}, err
		}
		defer conn.Release()
		return struct{}{}, d.flush(ctx, conn)
	}
	return s
}

// awaitPosition waits for an answer of the primary.
func awaitPosition(ctx context.Context, pending *answer[position]) (position, error) {
	p, err := pending.wait(ctx)
	if err != nil {
		err = fmt.Errorf("the primary's position: %w", err)
	}
	return p, err
}

// Use replaces the replicas.
func (s *Set[C]) Use(pools []Pool[C]) {
	list := make([]*replica[C], len(pools))
	for i, pool := range pools {
		list[i] = newReplica(s, pool, i+1)
	}
	s.replicas.Store(&list)
}

// Job is the work of one transaction on a replica.
type Job[C Conn] struct {
	Read func(context.Context, C) error
	// OneStatement means that the statements of Read need no common snapshot.
	OneStatement bool
	// Deadline is when the caller gives up, or zero.
	Deadline time.Time
	// CloseGroup is set if the job serves a group of loads. It is called just before the primary is asked for its position.
	CloseGroup func()
}

// Load runs the job of one loader on a replica. Unless it is done, the caller must run the load on the primary.
func (s *Set[C]) Load(ctx context.Context, job Job[C]) (done bool, err error) {
	return s.Route(ctx, func(log *slog.Logger) (scope.Place, error) {
		job.Deadline, _ = ctx.Deadline()
		return s.Run(ctx, log, job)
	})
}

// Route is Load for a caller that gets its result from Run in some way of its own. It calls run only if the load may use a replica.
func (s *Set[C]) Route(ctx context.Context, run func(*slog.Logger) (scope.Place, error)) (done bool, err error) {
	scope.Of(ctx).UncachePage() // a handler that calls a loader itself records no part
	scope.Of(ctx).NoteOwnSnapshot()
	list, loader := s.replicas.Load(), scope.Of(ctx).Loader()
	if list == nil || len(*list) == 0 || loader == nil {
		return false, nil
	}
	if !loader.AllowsReplica {
		loader.Record(scope.NoLease)
		return false, nil
	}
	place, err := run(loader.Logger)
	if place != scope.OnReplica && ctx.Err() != nil {
		return true, ctx.Err()
	}
	loader.Record(place)
	return place == scope.OnReplica, err
}

// Run returns the error of a job with scope.OnReplica, or else the reason why the job belongs on the primary.
func (s *Set[C]) Run(ctx context.Context, log *slog.Logger, job Job[C]) (scope.Place, error) {
	r, place := s.pick(log)
	if r == nil {
		return place, nil
	}
	return r.load(ctx, log, job)
}

// HasRoom reports whether a replica has a free connection for a load.
func (s *Set[C]) HasRoom() bool {
	list := s.replicas.Load()
	return list != nil && slices.ContainsFunc(*list, func(r *replica[C]) bool { return r.gate.HasRoom() })
}

// pick returns the next replica that is in use, or else why the last one is not.
func (s *Set[C]) pick(log *slog.Logger) (*replica[C], scope.Place) {
	var few [4]*replica[C]
	usable := few[:0]
	place := scope.Failed
	for _, r := range *s.replicas.Load() {
		place = r.status(log)
		if place == scope.OnReplica {
			usable = append(usable, r)
		}
	}
	if len(usable) == 0 {
		return nil, place
	}
	return usable[s.turn.Add(1)%uint32(len(usable))], scope.OnReplica
}
