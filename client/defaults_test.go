package client_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestLowLevelValuesExpireByDefault(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, ctx := clienttest.New(t), t.Context()
		_, err := c.Get(ctx, "loaded", constant("v"))
		require.NoError(t, err)
		miss, err := c.GetWithLease(ctx, "filled", client.LeaseOptions{})
		require.NoError(t, err)
		require.NoError(t, c.SetIfLeaseValid(ctx, "filled", []byte("v"), miss.Lease, client.FillOptions{}))
		for _, want := range []client.Status{client.Hit, client.Empty} {
			time.Sleep(9 * time.Minute)
			for _, key := range []string{"loaded", "filled"} {
				found, err := c.Peek(ctx, key)
				require.NoError(t, err)
				require.Equal(t, want, found.Status, key)
			}
		}
	})
}
