package cache_test

import (
	"context"
	"database/sql"
	"strings"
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

// announcing is a write function as a fence makes it.
func announcing(fn func(ctx context.Context) error) client.WriteFunc {
	return func(ctx context.Context, in client.Intents) error {
		in.AcceptAnnounced()
		if err := fn(ctx); err != nil {
			return client.RolledBack(err)
		}
		_, err := in.OpenAnnounced(ctx)
		return err
	}
}

func TestUpdateCarriesItsTenant(t *testing.T) {
	c, ctx := strict(t, testnode.Start(t)), testCtx(t)
	const tenant = "acme: 100%"
	long := strings.Repeat("office ", 50)
	products := cache.New(c, "product", constant(1))
	lists := cache.New(c, "list", func(context.Context, string) (int, error) { return 1, nil }).Tagged(func(id string, _ int) []string { return []string{id} })
	acme := products.Tenant(tenant)
	write := func(ctx context.Context, _ client.Intents) error {
		require.Equal(t, tenant, cache.TenantOf(ctx))
		return nil
	}
	for name, way := range map[string]struct {
		id     string
		update func(id string) error
	}{
		"Also":           {long, func(id string) error { return acme.Update(ctx, 1, write, lists.Also(id)) }},
		"tenant of Also": {long, func(id string) error { return products.Update(ctx, 1, write, lists.Tenant(tenant).Also(id)) }},
		"Tag":            {long, func(id string) error { return acme.Update(ctx, 1, write, products.Tag(id)) }},
		"Announce": {long, func(id string) error {
			return acme.Update(ctx, 1, announcing(func(ctx context.Context) error { return lists.Announce(ctx, id) }))
		}},
		"announced Key": {"a b", func(id string) error {
			return acme.Update(ctx, 1, announcing(func(ctx context.Context) error { return client.Announce(ctx, lists.Key(id)) }))
		}},
		"Key": {"a b", func(id string) error { return c.Update(ctx, []string{acme.Key(1), lists.Key(id)}, noWrite) }},
	} {
		get(t, lists.Tenant(tenant), way.id)
		get(t, lists.Tenant("other"), way.id)
		require.NoError(t, way.update(way.id), name)
		require.Equal(t, client.Empty, peek(t, c, lists.Tenant(tenant).Key(way.id)).Status, name)
		require.Equal(t, client.Hit, peek(t, c, lists.Tenant("other").Key(way.id)).Status, name)
	}
	shared := cache.New(c, "shared", constant(1))
	get(t, shared, 1)
	require.NoError(t, acme.Update(ctx, 1, write, shared.Also(1)))
	require.Equal(t, client.Empty, peek(t, c, shared.Key(1)).Status)
	require.Empty(t, c.Stats().Warnings)
}

func noWrite(context.Context, client.Intents) error { return nil }

func TestWriteWithoutItsTenantWarns(t *testing.T) {
	n := testnode.Start(t)
	c, ctx := strict(t, n), testCtx(t)
	products := cache.New(c, "product", constant(1))
	lists := cache.New(c, "list", func(context.Context, string) (int, error) { return 1, nil }).Tagged(func(string, int) []string { return []string{"all"} })
	get(t, lists.Tenant("acme"), "office")
	errs := []error{
		products.UpdateTag(ctx, "all", noWrite),
		lists.InvalidateTag(ctx, "all"),
		lists.Update(ctx, "office", noWrite),
		lists.Invalidate(ctx, "office"),
		c.Update(ctx, []string{products.Tenant("acme").Key(1), lists.Key(strings.Repeat("x", 300))}, noWrite),
		products.Tenant("acme").Update(ctx, 1, noWrite, lists.Tag(strings.Split("123456789", "")...)),
	}
	for i, err := range errs {
		require.NoError(t, err, i)
	}
	withoutTenant := func(ctx context.Context, _ client.Intents) error {
		require.Empty(t, cache.TenantOf(ctx))
		return nil
	}
	require.NoError(t, c.Update(ctx, []string{products.Tenant("acme").Key(1)}, withoutTenant))
	require.NoError(t, products.Update(ctx, 1, withoutTenant, lists.Tenant("acme").Tag("all")))
	require.EqualValues(t, len(errs)+2, c.Stats().Warnings["no tenant"])

	foreign := cache.New(n.Client(t, func(o *client.Options) { o.Namespace = "other:" }), "n", constant(1))
	require.ErrorIs(t, products.Tenant("acme").Update(ctx, 1, noWrite, foreign.Also(1)), client.ErrInvalid)
	require.ErrorIs(t, products.Update(ctx, 1, noWrite, lists.Tenant("").Also("office")), client.ErrInvalid)
	require.ErrorContains(t, products.Announce(ctx, 1), "outside of an update")
}
