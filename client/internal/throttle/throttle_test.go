package throttle

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// withPlaces returns a throttle that is off, in a program whose run queue is long.
func withPlaces(n int) *Throttle {
	return &Throttle{minPlaces: n, onWait: func() {}, isCalm: func() bool { return false }}
}

// expire ends one read after its deadline.
func (t *Throttle) expire() {
	ended, cancel := context.WithTimeout(context.Background(), 0)
	defer cancel()
	t.NoteEnd(ended)
}

// busy returns an active throttle with one place.
func busy() *Throttle {
	th := withPlaces(1)
	th.expire()
	return th
}

// enter takes places one after the other, and returns how long that took.
func enter(t *testing.T, th *Throttle, n int) (permits []Permit, took time.Duration) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	for range n {
		permit, err := th.Enter(ctx, Usual)
		require.NoError(t, err)
		permits = append(permits, permit)
	}
	return permits, time.Since(began)
}

func (t *Throttle) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.places
}

func TestOnlyAWaveOfDeadlinesTurnsItOn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := withPlaces(2)
		cancelled, cancel := context.WithTimeout(t.Context(), time.Hour)
		cancel()
		for range 10 {
			time.Sleep(time.Second + time.Millisecond)
			th.expire()
			th.NoteEnd(cancelled)
			th.NoteEnd(t.Context())
			require.False(t, th.isActive())
		}
		th.expire()
		time.Sleep(time.Minute - time.Millisecond)
		require.True(t, th.isActive())
		time.Sleep(time.Millisecond)
		require.False(t, th.isActive())
	})
}

func TestWaitersDoNotKeepItOn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy()
		enter(t, th, 1)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		_, err := th.Enter(ctx, Usual)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		time.Sleep(time.Minute - 10*time.Millisecond)
		require.False(t, th.isActive())
		require.Equal(t, 1, th.size(), "the places grow only for waiters")
	})
}

func TestOrderOfWaiters(t *testing.T) {
	for wait, want := range map[time.Duration]string{0: "d b c a", maxWait: "a b c d"} {
		bubble.Test(t, func(t *testing.T) {
			th := busy()
			th.period = new(period) // it never ends, so the places do not double
			first, _ := enter(t, th, 1)
			var order []string
			var all sync.WaitGroup
			for i, class := range []Class{Rare, Usual, Rare, Usual} {
				all.Go(func() {
					permit, err := th.Enter(t.Context(), class)
					assert.NoError(t, err)
					order = append(order, "abcd"[i:i+1])
					permit.Leave()
					permit.Leave()
				})
				time.Sleep(time.Millisecond)
			}
			time.Sleep(wait)
			first[0].Leave()
			all.Wait()
			require.Equal(t, want, strings.Join(order, " "))
			require.Zero(t, th.taken)
		})
	}
}

func TestAWaiterThatGivesUpPassesItsPlaceOn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy()
		for range 100 {
			first, _ := enter(t, th, 1)
			ctx, cancel := context.WithCancel(t.Context())
			go func() {
				_, err := th.Enter(ctx, Usual)
				assert.ErrorIs(t, err, context.Canceled)
			}()
			synctest.Wait()
			cancel()
			first[0].Leave()
			synctest.Wait()
			require.Zero(t, th.taken)
		}
	})
}

func TestPlacesDoubleWhileFewReadsLeave(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy()
		_, took := enter(t, th, 16)
		require.Equal(t, 400*time.Millisecond, took)
		th.expire()
		require.Equal(t, 1, th.size(), "a wave resets them")
	})
}

func TestPlacesDoNotDoubleAfterAWave(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy()
		time.AfterFunc(50*time.Millisecond, th.expire)
		_, took := enter(t, th, 2)
		require.Equal(t, 200*time.Millisecond, took)
	})
}

func TestPlacesHalveWhenAllHaveComeBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy()
		permits, _ := enter(t, th, 8)
		time.AfterFunc(50*time.Millisecond, func() {
			for _, permit := range permits {
				permit.Leave()
			}
		})
		enter(t, th, 1)
		time.Sleep(time.Second)
		require.Equal(t, 4, th.size())
	})
}

func TestACalmProgramGainsPlaces(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy()
		busyUntil := time.Now().Add(10 * time.Millisecond)
		th.isCalm = func() bool { return time.Now().After(busyUntil) }
		_, took := enter(t, th, 2)
		require.Equal(t, 50*time.Millisecond, took, "a short lull adds none")
		_, took = enter(t, th, 10)
		require.Equal(t, 10*time.Millisecond, took)
	})
}

// compute keeps so many goroutines for each processor busy with step, until the test ends.
func compute(t *testing.T, perProcessor int, step func()) {
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	ctx := t.Context()
	for range perProcessor * runtime.GOMAXPROCS(0) {
		all.Go(func() {
			for ctx.Err() == nil {
				step()
			}
		})
	}
}

func TestTheRunQueueIsShortBesideAJobOnAllCores(t *testing.T) {
	compute(t, 2, runtime.Gosched)
	require.Eventually(t, isRunQueueShort, time.Minute, time.Millisecond)
	compute(t, placesPerProcessor, runtime.Gosched)
	require.Eventually(t, func() bool { return !isRunQueueShort() }, time.Minute, time.Millisecond)
}
