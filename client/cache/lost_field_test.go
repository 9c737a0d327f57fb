package cache_test

import (
	"context"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// host has MarshalText from its address.
type host struct {
	Tenant string
	netip.Addr
}

func TestIDsThatLoseAField(t *testing.T) {
	node := testnode.Start(t)
	c := connect(t, node)
	ann, bob := host{"ann", netip.IPv6Loopback()}, host{"bob", netip.IPv6Loopback()}
	one := cache.New(c, "one", func(_ context.Context, id host) (string, error) {
		time.Sleep(time.Millisecond)
		return id.Tenant, nil
	}, cache.Near())
	many := cache.NewBatch(c, "many", func(_ context.Context, ids []host) (map[host]string, error) {
		require.Len(t, ids, 1)
		return map[host]string{ids[0]: ids[0].Tenant}, nil
	})
	require.Equal(t, "one:::1", one.Key(ann), "the key keeps its spelling")

	var crowd sync.WaitGroup
	for i := range 40 {
		crowd.Go(func() {
			id := []host{ann, bob}[i%2]
			got, err := one.Get(testCtx(t), id)
			assert.NoError(t, err)
			assert.Equal(t, id.Tenant, got)
		})
	}
	crowd.Wait()
	found, err := many.GetMany(testCtx(t), []host{ann, bob})
	require.NoError(t, err)
	require.Equal(t, map[host]string{ann: "ann", bob: "bob"}, found)
	page := cache.New(c, "page", func(ctx context.Context, _ int) (string, error) { return one.Get(ctx, ann) })
	require.Equal(t, "ann", get(t, page, 1))
	require.Zero(t, c.Stats().Fills)
	require.NotZero(t, c.Stats().Warnings["lost field"])

	// An instance of an older release may still cache the key.
	strictly := cache.New(strict(t, node), "one", func(context.Context, host) (string, error) { return "", nil })
	store(t, c, one.Key(ann), `"ann"`, client.FillOptions{})
	require.Equal(t, "bob", get(t, one, bob))
	require.NoError(t, strictly.Invalidate(testCtx(t), bob))
	require.NotEqual(t, client.Hit, peek(t, c, one.Key(ann)).Status)
	_, err = strictly.Get(testCtx(t), bob)
	require.ErrorIs(t, err, client.ErrStrict)
	require.ErrorContains(t, err, "loses its field Tenant")
	require.ErrorContains(t, err, "MarshalText")
}
