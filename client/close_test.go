package client_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestCloseGivesLeasesBack(t *testing.T) {
	for _, cancelFirst := range []bool{false, true} {
		n := testnode.Start(t)
		leaving := n.Client(t, func(o *client.Options) { o.Lease = time.Minute })
		ctx, cancel := context.WithCancel(t.Context())
		var loading, requests sync.WaitGroup
		load := func(ctx context.Context) error {
			loading.Done()
			<-ctx.Done()
			return ctx.Err()
		}
		keys := []string{"a", "b", "c", "d", "e", "f"}
		loading.Add(4)
		for _, key := range keys[:3] {
			requests.Go(func() {
				_, _ = leaving.Get(ctx, key, func(ctx context.Context, _ string) (client.Value, error) { return client.Value{}, load(ctx) })
			})
		}
		requests.Go(func() {
			_, _ = leaving.GetMulti(ctx, keys[3:], func(ctx context.Context, _ []string) (map[string]client.Value, error) { return nil, load(ctx) })
		})
		loading.Wait()
		if cancelFirst {
			cancel()
			requests.Wait()
		}
		require.NoError(t, leaving.Close())
		next := n.Client(t)
		for _, key := range keys {
			res, err := next.GetWithLease(testCtx(t), key, client.LeaseOptions{Wait: 10 * time.Second})
			require.NoError(t, err)
			require.Equal(t, client.Leased, res.Status, "%s, cancelled first: %v", key, cancelFirst)
		}
		cancel()
		requests.Wait()
	}
}
