package integration

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// RetryFor is longer than the test may take, so an update that waits for room fails it.
func TestAnUpdateThatCanNeverFitFailsAtOnce(t *testing.T) {
	n := testnode.Start(t, func(o *testnode.Options) { o.Cluster.Shards = 1 })
	c := n.Client(t, func(o *client.Options) { o.RetryFor, o.Intent = time.Hour, time.Minute })
	keys := make([]string, 1030)
	for i := range keys {
		keys[i] = fmt.Sprint("row:", i)
	}
	calls := 0
	announcing := func(keys []string) client.WriteFunc {
		return func(ctx context.Context, in client.Intents) error {
			calls++
			in.AcceptAnnounced()
			require.NoError(t, client.Announce(ctx, keys...))
			_, err := in.OpenAnnounced(ctx)
			return err
		}
	}
	for given, wantedCalls := range map[int]int{len(keys): 0, 0: 1, 600: 1} {
		calls = 0
		err := c.Update(t.Context(), keys[:given], announcing(keys[given:]), client.MayAnnounce(), client.AllowWithoutCache(nil))
		require.ErrorIs(t, err, client.ErrInvalid)
		require.ErrorContains(t, err, "the update has 1030 keys, but the cache has room for only 1024 of them")
		require.Equal(t, wantedCalls, calls)
	}
	require.NoError(t, c.Update(t.Context(), keys[:1024], announcing(nil)), "no intent was left behind")
}
