package throttle

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// busy returns an active throttle with one place, in a process that is never idle.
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
