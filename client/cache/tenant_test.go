package cache_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestWriteKnowsItsTenant(t *testing.T) {
	acme := cache.New(connect(t, testnode.Start(t)), "product", newTable(sql.ErrNoRows).one).Tenant("acme")
	var got []string
	write := func(ctx context.Context, _ client.Intents) error {
		got = append(got, cache.TenantOf(ctx))
		return nil
	}
	require.NoError(t, acme.Update(testCtx(t), 1, write))
	require.NoError(t, acme.UpdateTag(testCtx(t), "all", write))
	require.ErrorIs(t, acme.Tenant("").UpdateTag(testCtx(t), "all", write), client.ErrInvalid)
	require.ErrorIs(t, acme.UpdateTag(testCtx(t), "", write), client.ErrInvalid)
	require.Equal(t, []string{"acme", "acme"}, got)
}

// In the cache, the tags of a tenant, long tags and those with spaces have other names.
func TestUpdateTag(t *testing.T) {
	db := newTable(sql.ErrNoRows)
	products := cache.New(connect(t, testnode.Start(t)), "product", db.one).Tagged(func(_ int64, p product) []string { return []string{p.Category} })
	for _, products := range []*cache.Cache[int64, product]{products, products.Tenant("acme")} {
		for id, tag := range []string{"office", "home office", "shop:0b9c7e0e-5a1d-4f43-9d58-6c1f0a7d2e11"} {
			for cents := range int64(2) {
				want := product{ID: int64(id), Category: tag, Cents: cents}
				require.NoError(t, products.UpdateTag(testCtx(t), tag, db.put(want)))
				got, err := products.Get(testCtx(t), want.ID)
				require.NoError(t, err)
				require.Equal(t, want, got)
			}
		}
	}
}
