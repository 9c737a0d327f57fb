// Package groups lets loads of one statement share a round trip, if they would wait for a connection anyway.
//
// The first load opens a group, whose trip waits for a connection. Later loads join until the trip closes the group, or until it is
// full. A trip also waits for a moment while two others are under way, because the database spends more on a trip than on a
// quick statement. One or two callers never wait.
//
// INVARIANT: a trip closes its group before it asks for a position or a snapshot.
//
//	1: the trip learns the primary's position. 2: W commits and invalidates. 3: R gets a lease, and joins. 4: the replica has
//	reached the position, but not the commit, and R fills the old row.
//
// The database runs the statements of a trip one after the other, and stops at the first error. So the size of a group follows
// the cost of the statement, and each load runs alone if its trip fails.
//
// One id may be far slower than the others. So while connections are free, loads leave a trip that is late, and a statement shares
// no trips if it is late now or has recently been slow. Without free connections only a few loads at a time leave, and only after
// a longer wait, because on an overloaded machine all trips are late:
//
//	1: a trip is late. 2: its 64 loads run alone. 3: the next trips wait behind them, and are late too.
package groups

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	maxSize = 64
	// A trip waits for up to maxGather while busyTrips are under way.
	busyTrips = 2
	maxGather = time.Millisecond
	// workPerTrip is how long the database should work for a full group.
	workPerTrip = 5 * time.Millisecond
	// A trip is late if it takes lateBy longer than two usual ones. A trip is slow if the database has worked that long.
	lateBy = 25 * time.Millisecond
	// slowFor is how long a statement counts as slow afterwards.
	slowFor = 10 * time.Second
	// After maxDelay, the loads of a late trip leave it even without free connections, maxLeavers at a time.
	maxDelay   = 250 * time.Millisecond
	maxLeavers = 4
	// grace is how long a shared trip goes on without members, because cancelling it costs its connection.
	grace = time.Second
)

// Trip returns a result for each id of a group. closeGroup returns these ids, also if it is called again.
type Trip[K, V any] func(ctx context.Context, closeGroup func() []K) ([]V, error)

// Alone runs a trip for one id, with the caller's context and goroutine.
func (trip Trip[K, V]) Alone(ctx context.Context, id K) (result V, err error) {
	results, err := trip(ctx, func() []K { return []K{id} })
	if err != nil {
		return result, err
	}
	return results[0], nil
}

// Queue forms the groups of one statement on one route.
type Queue[K, V any] struct {
	// HasRoom reports whether a trip would get a connection at once.
	HasRoom func() bool

	mu        sync.Mutex
	size      int           // of a full group
	usual     time.Duration // of a trip, from the closing of its group
	lateTrips int           // that are under way
	slowAt    time.Time
	open      *group[K, V]
	underWay  chan struct{} // has a token for each of the first busyTrips
	leavers   chan struct{} // has a token for each load that has just left a late trip without a free connection
}

type group[K, V any] struct {
	cancel  context.CancelFunc
	done    chan struct{}
	results []V
	err     error

	// Queue.mu guards these.
	ids       []K
	waiting   int
	patience  time.Duration // for the trip, from the closing
	closedAt  time.Time     // zero while loads may join
	lateTimer *time.Timer
	late      chan struct{}
	isLate    bool
}

// Measured takes the time for which the database has worked on some loads. One slow trip only halves the size.
func (q *Queue[K, V]) Measured(loads int, work time.Duration) {
	fitting := int(workPerTrip * time.Duration(loads) / max(work, time.Microsecond))
	q.mu.Lock()
	defer q.mu.Unlock()
	q.size = min(max(fitting, q.size/2), maxSize)
	if work > lateBy {
		q.slowAt = time.Now()
	}
}

// Do returns the result for an id. If the load opens a group, its trip serves all members, without the values of ctx.
func (q *Queue[K, V]) Do(ctx context.Context, id K, trip Trip[K, V]) (result V, err error) {
	g, index := q.join(ctx, id, trip)
	if g == nil {
		return trip.Alone(ctx, id)
	}
	select {
	case <-ctx.Done():
	case <-g.done:
	case <-g.late:
		if release, ok := q.awaitTurn(ctx, g); ok {
			defer release()
			q.leave(g)
			return trip.Alone(ctx, id)
		}
	}
	if ctx.Err() != nil {
		q.leave(g)
		return result, ctx.Err()
	}
	switch g.err {
	case nil:
		return g.results[index], nil
	case errRepeatAlone:
		return trip.Alone(ctx, id)
	}
	return result, g.err
}

// awaitTurn lets a load leave a late trip, unless that or ctx ends first. A load that is slow by itself passes its turn on.
func (q *Queue[K, V]) awaitTurn(ctx context.Context, g *group[K, V]) (release func(), ok bool) {
	for !q.HasRoom() {
		var turns chan struct{}
		pause := lateBy
		if left := g.patience - time.Since(g.closedAt); left > 0 {
			pause = min(pause, left)
		} else {
			turns = q.leavers
		}
		select {
		case <-ctx.Done():
			return nil, false
		case <-g.done:
			return nil, false
		case <-time.After(pause):
		case turns <- struct{}{}:
			passOn := sync.OnceFunc(func() { <-q.leavers })
			slow := time.AfterFunc(g.patience/2, passOn)
			return func() {
				slow.Stop()
				passOn()
			}, true
		}
	}
	return func() {}, true
}

// join returns nil if the load must run alone. So does the first one, which measures the statement.
func (q *Queue[K, V]) join(ctx context.Context, id K, trip Trip[K, V]) (_ *group[K, V], index int) {
	deadline, hasDeadline := ctx.Deadline()
	q.mu.Lock()
	defer q.mu.Unlock()
	isSlow := q.lateTrips > 0 || time.Since(q.slowAt) < slowFor
	if q.size <= 1 || isSlow && q.HasRoom() {
		return nil, 0
	}
	if q.underWay == nil {
		q.underWay = make(chan struct{}, busyTrips)
		q.leavers = make(chan struct{}, maxLeavers)
	}
	g := q.open
	if g == nil || !g.closedAt.IsZero() || g.waiting == 0 || len(g.ids) >= q.size {
		shared, cancel := context.WithCancel(context.Background())
		g = &group[K, V]{cancel: cancel, done: make(chan struct{}), late: make(chan struct{}), patience: maxDelay}
		q.open = g
		go q.run(shared, g, trip)
	}
	if hasDeadline {
		g.patience = min(g.patience, max(time.Until(deadline)/2, maxDelay/5))
	}
	g.ids = append(g.ids, id)
	g.waiting++
	return g, len(g.ids) - 1
}

func (q *Queue[K, V]) leave(g *group[K, V]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	g.waiting--
	switch {
	case g.waiting > 0:
	case g.isShared():
		time.AfterFunc(grace, g.cancel)
	default:
		g.cancel()
	}
}

// isShared reports whether a trip for several loads has begun.
func (g *group[K, V]) isShared() bool { return g.lateTimer != nil }

func (q *Queue[K, V]) close(g *group[K, V]) []K {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !g.closedAt.IsZero() {
		return g.ids
	}
	g.closedAt = time.Now()
	if len(g.ids) > 1 {
		g.lateTimer = time.AfterFunc(min(2*q.usual+lateBy, g.patience), func() { q.markLate(g) })
	}
	return g.ids
}

func (q *Queue[K, V]) markLate(g *group[K, V]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-g.done:
	default:
		g.isLate = true
		q.lateTrips++
		close(g.late)
	}
}

var errRepeatAlone = errors.New("each load of the group must run alone")

func (q *Queue[K, V]) run(ctx context.Context, g *group[K, V], trip Trip[K, V]) {
	defer q.finish(g)
	select {
	case q.underWay <- struct{}{}:
		defer func() { <-q.underWay }()
	case <-time.After(maxGather):
	}
	defer func() { _ = recover() }() // the load that has caused a panic gets it again when it runs alone
	g.err = errRepeatAlone
	g.results, g.err = trip(ctx, func() []K { return q.close(g) })
}

func (q *Queue[K, V]) finish(g *group[K, V]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if g.isLate {
		q.lateTrips--
	}
	if g.err == nil { // it falls at once, and rises slowly
		q.usual = min(time.Since(g.closedAt), q.usual+q.usual/8+time.Millisecond)
	} else if g.isLate {
		q.slowAt = time.Now()
	}
	if g.isShared() {
		g.lateTimer.Stop()
		if g.err != nil {
			g.err = errRepeatAlone
		}
	}
	if q.open == g {
		q.open = nil
	}
	g.cancel()
	close(g.done)
}
