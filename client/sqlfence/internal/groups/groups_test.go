package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

const ms = time.Millisecond

func noRoom() bool { return false }

// queue is a Queue with one statement.
type queue struct {
	Queue[int, int]
	Statement
}

func newQueue(hasRoom func() bool) *queue {
	return &queue{Queue[int, int]{HasRoom: hasRoom, Mixes: func() bool { return true }}, Statement{size: maxSize}}
}

// afterWait returns a trip that waits a millisecond for its connection, and then calls work for each id.
func afterWait(trips *atomic.Int64, work func(ctx context.Context, id int) error) Trip[int, int] {
	return func(ctx context.Context, closeGroup func() []int) ([]int, error) {
		trips.Add(1)
		time.Sleep(ms)
		for _, id := range closeGroup() {
			if err := work(ctx, id); err != nil {
				return nil, err
			}
		}
		return closeGroup(), nil
	}
}

func load(t *testing.T, q *queue, id int, trip Trip[int, int]) {
	got, err := q.Do(t.Context(), &q.Statement, id, trip)
	assert.NoError(t, err)
	assert.Equal(t, id, got)
}

func TestSizeFollowsCost(t *testing.T) {
	for cost, want := range map[time.Duration]int64{ms / 100: 1, ms: 4, 50 * ms: 20} {
		bubble.Test(t, func(t *testing.T) {
			q := newQueue(noRoom)
			q.size = 0
			q.Measured(&q.Statement, 1, cost)
			var trips atomic.Int64
			var all sync.WaitGroup
			for id := range 20 {
				all.Go(func() { load(t, q, id, afterWait(&trips, func(context.Context, int) error { return nil })) })
			}
			all.Wait()
			require.Equal(t, want, trips.Load())
		})
	}
}

func TestSchedule_A17_NoLoadJoinsATripUnderWay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := newQueue(noRoom)
		var trips atomic.Int64
		trip := afterWait(&trips, func(context.Context, int) error {
			time.Sleep(10 * ms)
			return nil
		})
		go load(t, q, 1, trip)
		time.Sleep(2 * ms)
		load(t, q, 2, trip)
		require.EqualValues(t, 2, trips.Load())
	})
}

func TestOneLoadHarmsNoOther(t *testing.T) {
	for want, fault := range map[string]func(context.Context) error{
		"failed":   func(context.Context) error { return errors.New("failed") },
		"panicked": func(context.Context) error { panic(errors.New("panicked")) },
		"deadline": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			q := newQueue(noRoom)
			trip := afterWait(new(atomic.Int64), func(ctx context.Context, id int) error {
				if id == 0 {
					return fault(ctx)
				}
				return nil
			})
			result := make(chan any)
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				var err error
				defer func() { result <- cmp.Or(recover(), any(err)) }()
				_, err = q.Do(ctx, &q.Statement, 0, trip)
			}()
			synctest.Wait()
			began := time.Now()
			load(t, q, 1, trip)
			require.LessOrEqual(t, time.Since(began), maxDelay+2*ms)
			require.Contains(t, fmt.Sprint(<-result), want)
		})
	}
}

// loadAll loads each id of a full group at once, and returns when each one has ended.
func loadAll(t *testing.T, trip Trip[int, int]) (took [maxSize]time.Duration) {
	q := newQueue(noRoom)
	began := time.Now()
	var all sync.WaitGroup
	for id := range maxSize {
		all.Go(func() {
			load(t, q, id, trip)
			took[id] = time.Since(began)
		})
	}
	all.Wait()
	return took
}

func TestOverloadDoesNotMultiplyTrips(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const slowTrip = 400 * ms // however many loads it has
		var trips atomic.Int64
		loadAll(t, func(_ context.Context, closeGroup func() []int) ([]int, error) {
			trips.Add(1)
			time.Sleep(ms)
			ids := closeGroup()
			time.Sleep(slowTrip)
			return ids, nil
		})
		require.EqualValues(t, 1+2*maxLeavers, trips.Load())
	})
}

func TestQuickLoadsPassSeveralSlowOnes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const slowIDs = maxLeavers + 1
		took := loadAll(t, afterWait(new(atomic.Int64), func(ctx context.Context, id int) error {
			if id >= slowIDs {
				return nil
			}
			return nap.Sleep(ctx, time.Minute)
		}))
		require.Less(t, slices.Max(took[slowIDs:]), 2*maxDelay)
		time.Sleep(grace) // the shared trip ends
	})
}

func TestASlowIDHoldsUpNobodyWhileConnectionsAreFree(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var room atomic.Bool
		q := newQueue(room.Load)
		var trips, slowRuns atomic.Int64
		trip := afterWait(&trips, func(_ context.Context, id int) error {
			if id == 0 {
				slowRuns.Add(1)
				time.Sleep(time.Second)
				q.Measured(&q.Statement, maxSize, time.Second)
			}
			return nil
		})
		var all sync.WaitGroup
		page := func(limit time.Duration, firstID int) {
			trips.Store(0)
			for id := firstID; id < firstID+10; id++ {
				all.Go(func() {
					began := time.Now()
					load(t, q, id, trip)
					assert.True(t, id == 0 || time.Since(began) <= limit, time.Since(began))
				})
			}
			time.Sleep(100 * ms)
		}
		room.Store(true)
		page(lateBy+2*ms, 0)
		page(ms, 0) // while the first trip is late
		all.Wait()
		page(ms, 0)
		all.Wait()
		require.EqualValues(t, 4, slowRuns.Load(), "only the first slow load runs twice")

		q.Measured(&q.Statement, maxSize, ms)
		room.Store(false)
		page(2*ms, 1)
		require.EqualValues(t, 1, trips.Load(), "loads that would wait for a connection still share")
		room.Store(true)
		time.Sleep(slowFor)
		page(2*ms, 1)
		require.EqualValues(t, 1, trips.Load(), "the statement is quick again")
	})
}

// crowd starts a load of each statement in turn, one every millisecond. An id is the number of its statement.
func crowd(t *testing.T, q *queue, statements []*Statement, loads int, trip Trip[int, int]) (wait func()) {
	var all sync.WaitGroup
	for i := range loads {
		id := i % len(statements)
		all.Go(func() {
			got, err := q.Do(t.Context(), statements[id], id, trip)
			assert.NoError(t, err)
			assert.Equal(t, id, got)
		})
		time.Sleep(ms)
	}
	return all.Wait
}

func TestQuickStatementsShareTripsWhileConnectionsAreFree(t *testing.T) {
	for _, mixes := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			q := newQueue(func() bool { return true })
			q.Mixes = func() bool { return mixes }
			var trips, mixed atomic.Int64
			trip := func(_ context.Context, closeGroup func() []int) ([]int, error) {
				trips.Add(1)
				if ids := closeGroup(); slices.Min(ids) != slices.Max(ids) {
					mixed.Add(1)
				}
				time.Sleep(10 * ms)
				return closeGroup(), nil
			}
			began := time.Now()
			load(t, q, 0, trip)
			require.Equal(t, 10*ms, time.Since(began), "a lone load waits for nobody")
			crowd(t, q, []*Statement{{size: maxSize}, {size: maxSize}, {size: maxSize}}, 200, trip)()
			require.Less(t, trips.Load(), int64(50))
			require.Equal(t, mixes, mixed.Load() > 0)
		})
	}
}

func TestABlockedStatementTravelsAlone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const blocked = 0
		q := newQueue(func() bool { return true })
		statements := []*Statement{{size: maxSize}, {size: maxSize}, {size: maxSize}}
		unblocked := make(chan struct{})
		var heldUp, shared atomic.Int64
		trip := func(_ context.Context, closeGroup func() []int) ([]int, error) {
			ids := closeGroup()
			if slices.Contains(ids, blocked) {
				heldUp.Add(int64(min(slices.Max(ids), 1)))
				<-unblocked
			} else if len(ids) > 1 {
				shared.Add(1)
			}
			time.Sleep(10 * ms)
			for _, id := range ids {
				q.Measured(statements[id], 1, 0)
			}
			return ids, nil
		}
		first := crowd(t, q, statements, 100, trip)
		heldUp.Store(0)
		shared.Store(0)
		second := crowd(t, q, statements, 300, trip)
		require.Zero(t, heldUp.Load())
		require.Greater(t, shared.Load(), int64(30), "the others still share")
		close(unblocked)
		first()
		second()
		time.Sleep(grace)
	})
}

func TestAGroupHasTheLastDeadlineOfItsLoads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, began := newQueue(noRoom), time.Now()
		deadlines := make(chan time.Duration, 2)
		trip := func(ctx context.Context, closeGroup func() []int) ([]int, error) {
			time.Sleep(900 * ms)
			deadline, _ := ctx.Deadline()
			deadlines <- deadline.Sub(began)
			return closeGroup(), nil
		}
		for _, pause := range []time.Duration{100 * ms, 600 * ms, time.Second} {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err := q.Do(ctx, &q.Statement, 0, trip)
				assert.NoError(t, err)
			}()
			time.Sleep(pause)
		}
		require.Equal(t, 1100*ms, <-deadlines)
		require.Equal(t, 1700*ms, <-deadlines, "a new load joins no group that has waited for half of its time")
	})
}

func TestATripSkipsTheLoadsThatHaveLeft(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := newQueue(noRoom)
		var ran []int
		trip := afterWait(new(atomic.Int64), func(_ context.Context, id int) error {
			ran = append(ran, id)
			return nil
		})
		var all sync.WaitGroup
		for id := range 6 {
			all.Go(func() {
				if id%2 == 1 {
					load(t, q, id, trip)
					return
				}
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(ms/time.Duration(2+id), cancel)
				_, err := q.Do(ctx, &q.Statement, id, trip)
				assert.ErrorIs(t, err, context.Canceled)
			})
			synctest.Wait()
		}
		all.Wait()
		require.ElementsMatch(t, []int{1, 3, 5}, ran)
	})
}

func TestEachLoadOfAGroupCountsItsWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := &Queue[int, int]{HasRoom: noRoom, Mixes: func() bool { return true }}
		s := &Statement{size: maxSize}
		trip := func(_ context.Context, closeGroup func() []int) ([]int, error) {
			time.Sleep(100 * ms) // for a connection
			ids := closeGroup()
			time.Sleep(ms)
			return ids, nil
		}
		var waited scope.WaitTime
		loader := scope.EnterLoader(t.Context(), &scope.Loader{FenceWait: &waited})
		var all sync.WaitGroup
		for _, patience := range []time.Duration{time.Minute, time.Minute, 5 * ms} {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(loader, patience)
				defer cancel()
				_, err := q.Do(ctx, s, 1, trip)
				assert.Equal(t, ctx.Err(), err)
			})
			time.Sleep(10 * ms)
		}
		all.Wait()
		require.Equal(t, (100+90+5)*ms, waited.Total())
	})
}
