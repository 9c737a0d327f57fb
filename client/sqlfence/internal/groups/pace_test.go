package groups

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// uneven returns a trip that takes a millisecond, and in nine of ten cases a delay more.
func uneven(trips *atomic.Int64, delay time.Duration) Trip[int, int] {
	return func(_ context.Context, closeGroup func() []int) ([]int, error) {
		ids := closeGroup()
		if trips.Add(1)%10 != 1 {
			time.Sleep(delay)
		}
		time.Sleep(ms)
		return ids, nil
	}
}

func TestArrivingLoadsGatherOnlyWhileTripsAreDelayed(t *testing.T) {
	const loads = 2000
	tripsWith := func(delay time.Duration) int64 {
		var trips atomic.Int64
		bubble.Test(t, func(t *testing.T) {
			q := newQueue(noRoom)
			var all sync.WaitGroup
			for id := range loads {
				all.Go(func() { load(t, q, id, uneven(&trips, delay)) })
				time.Sleep(ms + time.Microsecond)
			}
			all.Wait()
		})
		return trips.Load()
	}
	require.EqualValues(t, loads, tripsWith(0))
	require.Less(t, tripsWith(ms/2), int64(loads/5))
}

func TestAFixedNumberOfCallersIsNotSlowedDown(t *testing.T) {
	const turns, longest = 1000, ms + ms/2
	for callers, limit := range map[int]time.Duration{1: turns * longest, 2: turns * longest * 21 / 20} {
		bubble.Test(t, func(t *testing.T) {
			q, trip := newQueue(noRoom), uneven(new(atomic.Int64), ms/2)
			began := time.Now()
			var all sync.WaitGroup
			for caller := range callers {
				all.Go(func() {
					time.Sleep(time.Duration(caller) * ms / 3)
					for id := range turns {
						load(t, q, id, trip)
					}
				})
			}
			all.Wait()
			require.Less(t, time.Since(began), limit, "%d callers", callers)
		})
	}
}
