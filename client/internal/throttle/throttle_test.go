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

// busy returns an active throttle with one place, which never probes the run queue.
func busy(t *testing.T) *Throttle {
	th := &Throttle{places: 1, onWait: func() {}, probing: true}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	th.Leave(ended, 0)
	return th
}

func TestOrderOfWaiters(t *testing.T) {
	for wait, want := range map[time.Duration]string{0: "d b c a", maxWait: "a b c d"} {
		bubble.Test(t, func(t *testing.T) {
			th := busy(t)
			first, err := th.Enter(t.Context(), Usual)
			require.NoError(t, err)
			var order []string
			var all sync.WaitGroup
			for i, class := range []Class{Rare, Usual, Rare, Usual} {
				all.Go(func() {
					ticket, err := th.Enter(t.Context(), class)
					assert.NoError(t, err)
					order = append(order, "abcd"[i:i+1])
					th.Leave(t.Context(), ticket)
				})
				time.Sleep(time.Millisecond)
			}
			time.Sleep(wait)
			th.Leave(t.Context(), first)
			all.Wait()
			require.Equal(t, want, strings.Join(order, " "))
			require.Zero(t, th.taken)
		})
	}
}

func TestPlacesExpireAndWaitersDoNotKeepItActive(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy(t)
		began, entered := time.Now(), 0
		for th.isActive() && time.Since(began) < 2*activeFor {
			ctx, cancel := context.WithTimeout(t.Context(), maxPeriod/5)
			if _, err := th.Enter(ctx, Usual); err == nil { // and it never leaves
				entered++
			}
			cancel()
		}
		require.Equal(t, activeFor, time.Since(began))
		require.EqualValues(t, activeFor/maxPeriod, entered)
		require.False(t, th.hasWaiters())
	})
}

func TestAWaiterThatGivesUpPassesItsPlaceOn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy(t)
		for range 100 {
			ticket, err := th.Enter(t.Context(), Usual)
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(t.Context())
			go func() {
				_, err := th.Enter(ctx, Usual)
				assert.ErrorIs(t, err, context.Canceled)
			}()
			synctest.Wait()
			cancel()
			th.Leave(t.Context(), ticket)
			synctest.Wait()
			require.Zero(t, th.taken)
		}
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

// waitBehindASlowRead returns how long it takes until a read follows one that does not end.
func waitBehindASlowRead(t *testing.T, th *Throttle) time.Duration {
	th.mu.Lock()
	th.probing = false
	th.mu.Unlock()
	began := time.Now()
	for range 2 {
		_, err := th.Enter(t.Context(), Usual)
		require.NoError(t, err)
	}
	return time.Since(began)
}

func TestASlowReadLosesItsPlaceBesideAJobOnAllCores(t *testing.T) {
	compute(t, 2, func() {})
	began := time.Now()
	for waitBehindASlowRead(t, busy(t)) >= maxPeriod { // a busy machine may need several tries
		require.Less(t, time.Since(began), time.Minute)
	}
}

func TestAReadKeepsItsPlaceWhileManyWaitForAProcessor(t *testing.T) {
	compute(t, placesPerProcessor, runtime.Gosched)
	require.GreaterOrEqual(t, waitBehindASlowRead(t, busy(t)), maxPeriod)
}

func TestAShortLullFreesNoPlaces(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		th := busy(t)
		th.calmSince = time.Now()
		require.Equal(t, 40*time.Millisecond, waitBehindASlowRead(t, th))
		require.Less(t, waitBehindASlowRead(t, th), 5*time.Millisecond, "the process has been calm for long enough")
	})
}
