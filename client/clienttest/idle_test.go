package clienttest_test

import (
	"context"
	"crypto/rand"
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

func TestConnectionsForWaitingReadsCloseAfterAnIdleMinute(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		loading := server.Client(client.Options{})
		waiting := server.Client(client.Options{RequireCache: true})
		slowly := func(ctx context.Context, _ string) (client.Value, error) {
			return client.Value{Data: []byte("v")}, nap.Sleep(ctx, time.Second)
		}
		waitFor := func(keys int) (dials int) {
			before := waiting.Stats().Dials
			var all sync.WaitGroup
			for range keys {
				key := rand.Text()
				for _, c := range []*client.Client{loading, waiting} {
					all.Go(func() {
						_, err := c.Get(t.Context(), key, slowly)
						assert.NoError(t, err)
					})
					synctest.Wait()
				}
			}
			all.Wait()
			return int(waiting.Stats().Dials - before)
		}
		waitFor(8)
		time.Sleep(59 * time.Second)
		require.Zero(t, waitFor(8))
		for range 3 {
			time.Sleep(21 * time.Second)
			require.Zero(t, waitFor(1))
		}
		require.Equal(t, 7, waitFor(8), "only the connection in use has stayed")
		require.Zero(t, waiting.Stats().Loads)
		require.Zero(t, waiting.Stats().Errors)
	})
}
