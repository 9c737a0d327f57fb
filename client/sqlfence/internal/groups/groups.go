// Package groups lets loads of quick statements share a round trip.
//
// The first load opens a group, whose trip waits for a connection. Later loads join until the trip closes the group, or until it is
// full. A trip also waits while two others are under way, because the database spends more on a trip than on a quick statement.
// A lone caller never waits.
//
// INVARIANT: a trip closes its group before it asks for a position or a snapshot.
//
//	1: the trip learns the primary's position. 2: W commits and invalidates. 3: R gets a lease, and joins. 4: the replica has
//	reached the position, but not the commit, and R fills the old row.
//
// The database runs the statements of a trip one after the other, and stops at the first error. So the size of a group follows
// the cost of its statements, and each load runs alone if its trip fails.
//
// One id may be far slower than the others. So while connections are free, loads leave a trip that is late, and a statement shares
// no trips if it is late now or has recently been slow. Without free connections it has groups of its own. Only a few loads at a
// time leave then, and only after a longer wait, because on an overloaded machine all trips are late:
//
//	1: a trip is late. 2: its 64 loads run alone. 3: the next trips wait behind them, and are late too.
package groups

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/scope"
)

const (
	maxSize = 64
	// A group that is not full waits for up to maxQueued while busyTrips are under way.
	busyTrips = 2
	maxQueued = 20 * time.Millisecond
	// A trip is late if it takes lateBy longer than two usual ones. A trip is slow if the database has worked that long.
	lateBy = 25 * time.Millisecond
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

// Queue forms the groups of one route.
type Queue[K, V any] struct {
	// HasRoom reports whether a trip would get a connection at once.
	HasRoom func() bool
	// Mixes reports whether a trip may have several statements.
	Mixes func() bool

	mu       sync.Mutex
	usual    time.Duration               // of a trip, from the closing of its group
	open     map[*Statement]*group[K, V] // nil has the group for all quick statements
	underWay chan struct{}               // has a token for each of the first busyTrips that are not late
	leavers  chan struct{}               // has a token for each load that has just left a late trip without a free connection
}

type group[K, V any] struct {
	only    *Statement // its place in Queue.open
	cancel  context.CancelFunc
	full    chan struct{}
	done    chan struct{}
	results []V
	err     error

	// Queue.mu guards these.
	ids        []K
	gone       []int // the indexes of the loads that have left before the closing, which removes their ids
	statements []*Statement
	filled     float64 // 1 is full
	waiting    int
	deadline   time.Time     // the last one of its loads; zero if one has none
	halfway    time.Time     // of that load's time
	patience   time.Duration // for the trip, from the closing
	closedAt   time.Time     // zero while loads may join
	hasToken   bool
	lateTimer  *time.Timer
	late       chan struct{}
	isLate     bool // and it has one statement
}

// Do returns the result for an id. If the load opens a group, its trip serves all members, without the values of ctx.
func (q *Queue[K, V]) Do(ctx context.Context, s *Statement, id K, trip Trip[K, V]) (result V, err error) {
	came := time.Now()
	g, index := q.join(ctx, s, id, trip)
	if g == nil {
		return trip.Alone(ctx, id)
	}
	defer func() { scope.Of(ctx).NoteFenceWait(q.waitSince(came, g)) }()
	select {
	case <-ctx.Done():
	case <-g.done:
	case <-g.late:
		if release, ok := q.awaitTurn(ctx, g); ok {
			defer release()
			q.leave(g, index)
			return trip.Alone(ctx, id)
		}
	}
	if ctx.Err() != nil {
		q.leave(g, index)
		return result, ctx.Err()
	}
	switch g.err {
	case nil:
		return g.results[g.placeOf(index)], nil
	case errRepeatAlone:
		return trip.Alone(ctx, id)
	}
	return result, g.err
}

// waitSince returns how long a load has waited for the trip of its group to begin. The gate cannot count that, because a
// trip has no caller's context.
func (q *Queue[K, V]) waitSince(came time.Time, g *group[K, V]) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if g.closedAt.IsZero() {
		return time.Since(came)
	}
	return g.closedAt.Sub(came)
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

// join adds a load to a group that shares a round trip. It returns nil if the load must run alone. So does the first one, which
// measures the statement.
func (q *Queue[K, V]) join(ctx context.Context, s *Statement, id K, trip Trip[K, V]) (_ *group[K, V], index int) {
	deadline, _ := ctx.Deadline()
	q.mu.Lock()
	defer q.mu.Unlock()
	if s.size <= 1 || s.isSlow() && q.HasRoom() {
		return nil, 0
	}
	var only *Statement
	if s.isSlow() || !q.Mixes() {
		only = s
	}
	g := q.open[only]
	if g == nil || !g.takesMore() {
		g = q.begin(only, trip)
	}
	g.add(s, id, deadline)
	return g, len(g.ids) - 1
}

func (q *Queue[K, V]) begin(only *Statement, trip Trip[K, V]) *group[K, V] {
	if q.open == nil {
		q.open = make(map[*Statement]*group[K, V])
		q.underWay = make(chan struct{}, busyTrips)
		q.leavers = make(chan struct{}, maxLeavers)
	}
	shared, cancel := context.WithCancel(context.Background())
	g := &group[K, V]{
		only: only, cancel: cancel, patience: maxDelay,
		full: make(chan struct{}), done: make(chan struct{}), late: make(chan struct{}),
	}
	q.open[only] = g
	go q.run(tripContext[K, V]{shared, q, g}, g, trip)
	return g
}

// takesMore reports whether another load may join the group. None may if the gate passes the group over, because all its loads have
// waited for half of their time.
func (g *group[K, V]) takesMore() bool {
	return g.closedAt.IsZero() && g.waiting > 0 && g.filled < 1 && (g.deadline.IsZero() || time.Now().Before(g.halfway))
}

func (g *group[K, V]) add(s *Statement, id K, deadline time.Time) {
	half := time.Until(deadline) / 2
	if len(g.ids) == 0 || deadline.IsZero() || !g.deadline.IsZero() && deadline.After(g.deadline) {
		g.deadline, g.halfway = deadline, deadline.Add(-half)
	}
	if !deadline.IsZero() {
		g.patience = min(g.patience, max(half, maxDelay/5))
	}
	if !slices.Contains(g.statements, s) {
		g.statements = append(g.statements, s)
	}
	g.ids = append(g.ids, id)
	g.waiting++
	g.filled += s.share()
	if g.filled > 0.999 { // the shares are rounded
		g.filled = 1
		close(g.full)
	}
}

// tripContext tells the gate when the last load of a group gives up. It ends only by group.cancel.
type tripContext[K, V any] struct {
	context.Context
	q *Queue[K, V]
	g *group[K, V]
}

func (c tripContext[K, V]) Deadline() (time.Time, bool) {
	c.q.mu.Lock()
	defer c.q.mu.Unlock()
	return c.g.deadline, !c.g.deadline.IsZero()
}

func (q *Queue[K, V]) leave(g *group[K, V], index int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	g.waiting--
	if g.closedAt.IsZero() && g.waiting > 0 { // a trip needs one id
		g.gone = append(g.gone, index)
	}
	switch {
	case g.waiting > 0:
	case g.isShared():
		time.AfterFunc(grace, g.cancel)
	default:
		g.cancel()
	}
}

// placeOf returns the place of a load's result.
func (g *group[K, V]) placeOf(index int) int {
	goneBefore, _ := slices.BinarySearch(g.gone, index)
	return index - goneBefore
}

// isShared reports whether the group has begun a round trip to the database that several loads share.
func (g *group[K, V]) isShared() bool { return !g.closedAt.IsZero() && len(g.ids) > 1 }

func (q *Queue[K, V]) close(g *group[K, V]) []K {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !g.closedAt.IsZero() {
		return g.ids
	}
	g.closedAt = time.Now()
	slices.Sort(g.gone)
	for _, index := range slices.Backward(g.gone) {
		g.ids = slices.Delete(g.ids, index, index+1)
	}
	g.lateTimer = time.AfterFunc(min(2*q.usual+lateBy, g.patience), func() { q.markLate(g) })
	return g.ids
}

func (q *Queue[K, V]) markLate(g *group[K, V]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-g.done:
		return
	default:
	}
	q.returnToken(g)
	if len(g.statements) == 1 {
		g.isLate = true
		g.statements[0].lateTrips++
	}
	g.suspectAll()
	if g.isShared() {
		close(g.late)
	}
}

func (g *group[K, V]) suspectAll() {
	for _, s := range g.statements {
		s.suspect = s.suspect || len(g.statements) > 1
	}
}

func (q *Queue[K, V]) returnToken(g *group[K, V]) {
	if g.hasToken {
		g.hasToken = false
		<-q.underWay
	}
}

var errRepeatAlone = errors.New("each load of the group must run alone")

func (q *Queue[K, V]) run(ctx context.Context, g *group[K, V], trip Trip[K, V]) {
	base.GrowStack()
	defer q.finish(g)
	select {
	case q.underWay <- struct{}{}:
		g.hasToken = true // nobody reads it before the closing
	case <-g.full:
	case <-time.After(maxQueued):
	}
	defer func() { _ = recover() }() // the load that has caused a panic gets it again when it runs alone
	g.err = errRepeatAlone
	g.results, g.err = trip(ctx, func() []K { return q.close(g) })
}

func (q *Queue[K, V]) finish(g *group[K, V]) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.returnToken(g)
	if g.lateTimer != nil {
		g.lateTimer.Stop()
	}
	if g.isLate {
		g.statements[0].lateTrips--
	}
	if took := time.Since(g.closedAt); g.err == nil {
		q.usual = min(took, q.usual+q.usual/8+time.Millisecond) // it falls at once, and rises slowly
	} else if g.isLate {
		g.statements[0].slowAt = time.Now()
	}
	if g.err != nil && g.isShared() {
		g.err = errRepeatAlone
		g.suspectAll()
	}
	if q.open[g.only] == g {
		delete(q.open, g.only)
	}
	g.cancel()
	close(g.done)
}
