package cache_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

var pencil = product{ID: 7, Category: "office", Cents: 120}

func TestGet(t *testing.T) {
	c := connect(t, testnode.Start(t))
	rows := newTable(sql.ErrNoRows, pencil)
	products := cache.New(c, "product", rows.one)
	for range 3 {
		p, err := products.Get(testCtx(t), 7)
		require.NoError(t, err)
		require.Equal(t, pencil, p)
	}
	require.Equal(t, 1, rows.count())

	// Programs in other languages can read the value.
	stored := peek(t, c, "product:7")
	require.JSONEq(t, `{"id":7,"category":"office","cents":120}`, string(stored.Value))
	require.EqualValues(t, 0x528<<16, stored.Flags, "the fingerprint is a stored format")
	require.Greater(t, stored.TTL, 8*time.Minute)
	require.LessOrEqual(t, stored.TTL, 10*time.Minute)
}

func TestMissingRows(t *testing.T) {
	for _, missing := range []error{sql.ErrNoRows, cache.ErrNotFound, fmt.Errorf("product: %w", sql.ErrNoRows)} {
		c := connect(t, testnode.Start(t))
		rows := newTable(missing)
		products := cache.New(c, "product", rows.one)
		for range 3 {
			_, err := products.Get(testCtx(t), 7)
			require.ErrorIs(t, err, cache.ErrNotFound)
			found, err := products.GetMany(testCtx(t), []int64{7})
			require.NoError(t, err)
			require.Empty(t, found)
		}
		require.Equal(t, 1, rows.count(), "the cache remembers it")
		stored := peek(t, c, "product:7")
		require.Greater(t, stored.TTL, time.Duration(0))
		require.LessOrEqual(t, stored.TTL, 10*time.Second)

		require.NoError(t, products.Update(testCtx(t), 7, rows.put(pencil)))
		p, err := products.Get(testCtx(t), 7)
		require.NoError(t, err)
		require.Equal(t, pencil, p)
	}
}

// The write finds no row, in a transaction that was rolled back.
func TestUpdateOfMissingRow(t *testing.T) {
	products := cache.New(connect(t, testnode.Start(t)), "product", newTable(sql.ErrNoRows).one)
	err := products.Update(testCtx(t), 7, func(context.Context, client.Intents) error { return client.RolledBack(sql.ErrNoRows) })
	require.ErrorIs(t, err, cache.ErrNotFound)
	require.ErrorIs(t, err, sql.ErrNoRows)
	require.True(t, client.IsRolledBack(err))
}

func TestFailedUpdateDropsValue(t *testing.T) {
	c := connect(t, testnode.Start(t))
	products := cache.New(c, "product", newTable(sql.ErrNoRows, pencil).one)
	after := func(options ...client.UpdateOption) client.Status {
		_, err := products.Get(testCtx(t), 7)
		require.NoError(t, err)
		err = products.Update(testCtx(t), 7, func(context.Context, client.Intents) error { return client.RolledBack(sql.ErrTxDone) }, options...)
		require.True(t, client.IsRolledBack(err))
		res, err := c.Peek(testCtx(t), products.Key(7))
		require.NoError(t, err)
		return res.Status
	}
	require.Equal(t, client.Empty, after())
	require.Equal(t, client.Hit, after(client.RestoreAssumingAtomicWrite()))
}

func TestReadsHaveTheirKind(t *testing.T) {
	c := connect(t, testnode.Start(t))
	var kinds []string
	c.Observe(client.Observer{Read: func(_ context.Context, e client.ReadEvent) { kinds = append(kinds, e.Kind) }})
	products := cache.New(c, "product", newTable(sql.ErrNoRows, pencil).one)
	for range 2 {
		_, err := products.Get(testCtx(t), 7)
		require.NoError(t, err)
	}
	_, err := products.GetMany(testCtx(t), []int64{7})
	require.NoError(t, err)
	require.Equal(t, []string{"product", "product", "product"}, kinds)

	store(t, c, "product:7", "garbage", client.FillOptions{TTL: time.Minute})
	kinds = nil
	_, err = products.Get(testCtx(t), 7)
	require.NoError(t, err)
	require.Equal(t, []string{"product"}, kinds, "a value that is replaced is one read")
}

func TestMissingRowsNeedNotBeRemembered(t *testing.T) {
	rows := newTable(sql.ErrNoRows)
	products := cache.New(connect(t, testnode.Start(t)), "product", rows.one, cache.MissingTTL(0))
	for range 3 {
		_, err := products.Get(testCtx(t), 7)
		require.ErrorIs(t, err, cache.ErrNotFound)
	}
	require.Equal(t, 3, rows.count())
}

func TestInvalidate(t *testing.T) {
	rows := newTable(sql.ErrNoRows, pencil)
	products := cache.New(connect(t, testnode.Start(t)), "product", rows.one)
	_, err := products.Get(testCtx(t), 7)
	require.NoError(t, err)
	dearer := pencil
	dearer.Cents++
	rows.set(dearer)
	require.NoError(t, products.Invalidate(testCtx(t), 1, 7))
	p, err := products.Get(testCtx(t), 7)
	require.NoError(t, err)
	require.Equal(t, dearer, p)
	require.NoError(t, products.Invalidate(testCtx(t)))
}

func TestFailedUpdateKeepsTheValue(t *testing.T) {
	rows := newTable(sql.ErrNoRows, pencil)
	products := cache.New(connect(t, testnode.Start(t)), "product", rows.one)
	_, err := products.Get(testCtx(t), 7)
	require.NoError(t, err)
	broken := errors.New("broken")
	err = products.Update(testCtx(t), 7, func(context.Context, client.Intents) error { return client.RolledBack(broken) }, products.Tag("a", "b"))
	require.ErrorIs(t, err, broken)
	p, err := products.Get(testCtx(t), 7)
	require.NoError(t, err)
	require.Equal(t, pencil, p)
}

// A change of one product invalidates the list of its category, and no other.
func TestTags(t *testing.T) {
	c := connect(t, testnode.Start(t))
	rows := newTable(sql.ErrNoRows, pencil)
	products := cache.New(c, "product", rows.one)
	loads := 0
	lists := cache.New(c, "list", func(ctx context.Context, category string) ([]product, error) {
		loads++
		p, err := rows.one(ctx, 7)
		return []product{p}, err
	}).Tagged(func(category string, list []product) []string {
		return []string{"category:" + category, fmt.Sprint("first:", list[0].ID)}
	})
	read := func(category string, want product, wantLoads int) {
		t.Helper()
		for range 2 {
			list, err := lists.Get(testCtx(t), category)
			require.NoError(t, err)
			require.Equal(t, []product{want}, list)
		}
		require.Equal(t, wantLoads, loads)
	}
	read("office", pencil, 1)
	read("garden", pencil, 2)

	dearer := pencil
	dearer.Cents++
	require.NoError(t, products.Update(testCtx(t), 7, rows.put(dearer), products.Tag("category:office")))
	read("office", dearer, 3)
	read("garden", pencil, 3)
	require.NoError(t, products.InvalidateTag(testCtx(t), "first:7"))
	read("garden", dearer, 4)
	read("office", dearer, 5)

	// For frequent writes, the keys do it too.
	require.NoError(t, c.Update(testCtx(t), []string{products.Key(7), lists.Key("office")}, rows.put(pencil)))
	read("office", pencil, 6)
	read("garden", dearer, 6)
}

func TestTenants(t *testing.T) {
	c := connect(t, testnode.Start(t))
	var loaded []string
	settings := cache.New(c, "settings", func(ctx context.Context, page string) (string, error) {
		loaded = append(loaded, cache.TenantOf(ctx))
		return page + " of " + cache.TenantOf(ctx), nil
	}).Tagged(func(page, _ string) []string { return []string{"all"} })
	read := func(in *cache.Cache[string, string], want string) {
		t.Helper()
		for range 2 {
			text, err := in.Get(testCtx(t), "home")
			require.NoError(t, err)
			require.Equal(t, want, text)
		}
	}
	read(settings, "home of ")
	read(settings.Tenant("acme"), "home of acme")
	read(settings.Tenant("other"), "home of other")
	require.Equal(t, []string{"", "acme", "other"}, loaded)
	require.Equal(t, client.Hit, peek(t, c, "settings@acme:home").Status)

	require.NoError(t, settings.Tenant("acme").InvalidateTag(testCtx(t), "all"))
	read(settings, "home of ")
	read(settings.Tenant("other"), "home of other")
	require.Len(t, loaded, 3, "the tags of a tenant are its own")
	read(settings.Tenant("acme"), "home of acme")
	require.Len(t, loaded, 4)

	_, err := settings.Tenant("").Get(testCtx(t), "home")
	require.ErrorIs(t, err, client.ErrInvalid, "a forgotten name must not reach the values without a tenant")
}

// The loader of one cache reads another cache, with its own context.
func TestTenantEndsWithItsCache(t *testing.T) {
	c := connect(t, testnode.Start(t))
	common := cache.New(c, "common", func(ctx context.Context, _ string) (string, error) { return "tenant " + cache.TenantOf(ctx), nil })
	pages := cache.New(c, "page", func(ctx context.Context, name string) (string, error) { return common.Get(ctx, name) })
	text, err := pages.Tenant("acme").Get(testCtx(t), "home")
	require.NoError(t, err)
	require.Equal(t, "tenant ", text, "common has no tenants, so all share this value")
}

func TestWrongArguments(t *testing.T) {
	c := connect(t, testnode.Start(t))
	load := func(context.Context, string) (int, error) { return 1, nil }
	for name, wrong := range map[string]*cache.Cache[string, int]{
		"no kind":         cache.New(c, "", load),
		"long kind":       cache.New(c, string(make([]byte, 65)), load),
		"TTL":             cache.New(c, "k", load, cache.TTL(0)),
		"MissingTTL":      cache.New(c, "k", load, cache.MissingTTL(-1)),
		"StaleFor":        cache.New(c, "k", load, cache.StaleFor(-1)),
		"codec":           cache.New(c, "k", load, cache.Codec(nil, nil)),
		"also a tenant's": cache.New(c, "", load).Tenant("acme"),
	} {
		t.Run(name, func(t *testing.T) {
			_, err := wrong.Get(testCtx(t), "a")
			require.ErrorIs(t, err, client.ErrInvalid)
			_, err = wrong.GetMany(testCtx(t), []string{"a"})
			require.ErrorIs(t, err, client.ErrInvalid)
			require.ErrorIs(t, wrong.Invalidate(testCtx(t), "a"), client.ErrInvalid)
			require.ErrorIs(t, wrong.InvalidateTag(testCtx(t), "a"), client.ErrInvalid)
			require.ErrorIs(t, wrong.Update(testCtx(t), "a", nil), client.ErrInvalid)
			require.ErrorIs(t, wrong.Warm(testCtx(t), []string{"a"}, 1), client.ErrInvalid)
			require.Empty(t, wrong.Key("a"))
		})
	}
}

func TestACrowdOfTwoClientsEndsInSimulatedTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		loading, release := make(chan struct{}), make(chan struct{})
		load := func(context.Context, int) (int, error) {
			close(loading) // a second load would panic
			<-release
			return 7, nil
		}
		var all sync.WaitGroup
		for range 2 {
			rows := cache.New(server.Client(client.Options{}), "row", load)
			all.Go(func() {
				got, err := rows.Get(t.Context(), 1)
				assert.NoError(t, err)
				assert.Equal(t, 7, got)
			})
			<-loading
		}
		synctest.Wait()
		close(release)
		all.Wait()
	})
}
