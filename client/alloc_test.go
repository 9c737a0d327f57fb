//go:build !race

// With the race detector, a sync.Pool forgets at random.

package client_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestHitAllocatesOnlyItsValue(t *testing.T) {
	n, load := testnode.Start(t), constant("value")
	for _, namespace := range []string{"", "shop:"} {
		c := n.Client(t, func(o *client.Options) { o.Namespace = namespace })
		c.CheckFreshness(client.FreshnessOptions{Share: 1, Pause: time.Hour})
		require.EqualValues(t, 1, testing.AllocsPerRun(1000, func() {
			if _, err := c.Get(t.Context(), "key", load, client.WithKind("kind")); err != nil {
				t.Error(err)
			}
		}))
	}
}
