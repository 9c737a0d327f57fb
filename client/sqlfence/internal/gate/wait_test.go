package gate

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// burst begins updates of different keys at once, on a pool of one connection, and returns their errors in order.
func burst(t *testing.T, c *client.Client, updates int, each time.Duration, o ...client.UpdateOption) []error {
	g := ofSize(1)
	errs := make([]error, updates)
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() {
			errs[i] = c.Update(t.Context(), []string{strconv.Itoa(i)}, func(ctx context.Context, _ client.Intents) error {
				return g.Write(ctx, func(ctx context.Context) error {
					err := nap.Sleep(ctx, each)
					if err == nil {
						return nil
					}
					time.Sleep(time.Millisecond) // the rollback
					return client.RolledBack(err)
				})
			}, o...)
		})
		synctest.Wait()
	}
	all.Wait()
	return errs
}

func TestAnUpdateThatWaitsTooLongNamesThePool(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clienttest.New(t)
		errs := burst(t, c, 3, 4*time.Second)
		require.NoError(t, errs[0])
		for _, err := range errs[1:] { // the first of these has got its connection too late
			require.Regexp(t, "^the update waited too long for a connection of the pool.*fewer updates.*WithIntent", err.Error())
			require.ErrorIs(t, err, client.ErrIntentEnding)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.True(t, client.IsRolledBack(err))
		}
		require.ErrorIs(t, errs[2], ErrExhausted)
		require.EqualValues(t, 3, c.Stats().Updates, "no update is repeated")
		require.Equal(t, 8500*time.Millisecond, c.Stats().FenceWait)

		require.NoError(t, errors.Join(burst(t, c, 3, 4*time.Second, client.WithIntent(time.Minute))...))
		require.NotContains(t, burst(t, c, 1, time.Minute)[0].Error(), "fewer updates", "this write is slow by itself")
	})
}

func TestTheWaitsOfLoadersAreCounted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clienttest.New(t)
		g := ofSize(1)
		var all sync.WaitGroup
		for i := range 3 {
			all.Go(func() {
				_, err := c.Get(t.Context(), strconv.Itoa(i), func(ctx context.Context, _ string) (client.Value, error) {
					return client.Value{}, nest(ctx, g, 1, time.Second)
				})
				assert.NoError(t, err)
			})
		}
		all.Wait()
		require.Equal(t, 3*time.Second, c.Stats().FenceWait)
	})
}
