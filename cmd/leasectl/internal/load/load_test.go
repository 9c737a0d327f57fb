package load

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

var plan = Plan{Rate: 1000, Duration: 10 * time.Second, Workers: 1, Timeout: 5 * time.Second}

// Only one call is slow, but a tenth of the requests were due meanwhile.
func TestStallCountsForAllRequestsThatWereDue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		calls := 0
		r := plan.Run(t.Context(), func() error {
			if calls++; calls == 100 {
				time.Sleep(time.Second)
			}
			return nil
		})
		require.EqualValues(t, 10_000, r.Requests)
		require.Zero(t, r.Failed)
		require.Equal(t, plan.Duration, r.Took)
		require.Zero(t, r.Latency(50))
		require.InEpsilon(t, 900*time.Millisecond, r.Latency(99), 0.01)
	})
}

func TestOverloadEndsInTimeAndOmitsNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := plan.Run(t.Context(), func() error { time.Sleep(10 * time.Millisecond); return nil })
		require.EqualValues(t, 10_000, r.Requests)
		require.InDelta(t, 8500, r.Failed, 2)
		require.ErrorIs(t, r.FirstError, errBehind)
		require.InEpsilon(t, plan.Duration+plan.Timeout, r.Took, 0.01)
	})
}

func TestInterrupt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		many := plan
		many.Workers = 64
		r := many.Run(ctx, func() error { return nil })
		require.InDelta(t, 1000, r.Requests, 1)
		require.Equal(t, time.Second, r.Took)
	})
}
