package cache_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func numbered(n int) (rows []product, ids []int64) {
	for id := range int64(n) {
		rows, ids = append(rows, product{ID: id, Cents: id * 10}), append(ids, id)
	}
	return rows, ids
}

func TestGetManyAsksOnceForAllMisses(t *testing.T) {
	all, ids := numbered(100)
	rows := newTable(sql.ErrNoRows, all...)
	products := cache.NewBatch(connect(t, testnode.Start(t)), "product", rows.many)
	_, err := products.Get(testCtx(t), 3)
	require.NoError(t, err)
	want := cache.ByID(all, func(p product) int64 { return p.ID })
	for range 2 {
		found, err := products.GetMany(testCtx(t), append(ids, 3, 1000, 1001))
		require.NoError(t, err)
		require.Equal(t, want, found)
	}
	require.Equal(t, 2, rows.count())
	require.Len(t, rows.queries[1], 101, "99 products and two missing rows, which are remembered")
	require.NotContains(t, rows.queries[1], int64(3))

	found, err := products.GetMany(testCtx(t), nil)
	require.NoError(t, err)
	require.Empty(t, found)
}

func TestGetManyWithoutBatchLoader(t *testing.T) {
	all, ids := numbered(5)
	rows := newTable(sql.ErrNoRows, all...)
	products := cache.New(connect(t, testnode.Start(t)), "product", rows.one)
	for range 2 {
		found, err := products.GetMany(testCtx(t), append(ids, 9))
		require.NoError(t, err)
		require.Equal(t, cache.ByID(all, func(p product) int64 { return p.ID }), found)
	}
	require.Equal(t, 6, rows.count())
}

// What is right is returned beside an error.
func TestGetManyFailsInPart(t *testing.T) {
	broken := errors.New("broken")
	fails := false
	names := cache.NewBatch(connect(t, testnode.Start(t)), "name", func(_ context.Context, ids []string) (map[string]string, error) {
		if fails {
			return nil, broken
		}
		return map[string]string{"a": "A", "b": "B"}, nil
	})
	found, err := names.GetMany(testCtx(t), []string{"a", "", "b"})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"a": "A", "b": "B"}, found)
	fails = true
	found, err = names.GetMany(testCtx(t), []string{"a", "b", "c"})
	require.ErrorIs(t, err, broken)
	require.Equal(t, map[string]string{"a": "A", "b": "B"}, found)
	fails = false
	found, err = names.GetMany(testCtx(t), []string{"a", "b", "c"})
	require.NoError(t, err)
	require.Len(t, found, 2)
}

// A row that cannot be loaded or stored takes no other with it.
func TestBadRowDoesNotFailTheOthers(t *testing.T) {
	broken := errors.New("broken")
	all, ids := numbered(5)
	for name, open := range map[string]func(c *client.Client, rows *table) *cache.Cache[int64, product]{
		"error": func(c *client.Client, rows *table) *cache.Cache[int64, product] {
			return cache.New(c, "product", func(ctx context.Context, id int64) (product, error) {
				if id == 2 {
					return product{}, broken
				}
				return rows.one(ctx, id)
			})
		},
		"panic": func(c *client.Client, rows *table) *cache.Cache[int64, product] {
			return cache.New(c, "product", func(ctx context.Context, id int64) (product, error) {
				if id == 2 {
					panic(broken)
				}
				return rows.one(ctx, id)
			})
		},
		"codec": func(c *client.Client, rows *table) *cache.Cache[int64, product] {
			return cache.NewBatch(c, "product", rows.many, cache.Codec(func(v any) ([]byte, error) {
				if v.(product).ID == 2 {
					return nil, broken
				}
				return json.Marshal(v)
			}, json.Unmarshal))
		},
		"tags": func(c *client.Client, rows *table) *cache.Cache[int64, product] {
			return cache.NewBatch(c, "product", rows.many).Tagged(func(id int64, _ product) []string {
				if id == 2 {
					panic(broken)
				}
				return nil
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := strict(t, testnode.Start(t))
			products := open(c, newTable(sql.ErrNoRows, all...))
			want := cache.ByID(all, func(p product) int64 { return p.ID })
			delete(want, 2)
			found, err := products.GetMany(testCtx(t), append(ids, 9))
			require.ErrorIs(t, err, broken)
			require.Equal(t, want, found)
			for _, id := range []int64{0, 1, 3, 4, 9} {
				require.Equal(t, client.Hit, peek(t, c, products.Key(id)).Status)
			}
			require.Equal(t, client.Empty, peek(t, c, products.Key(2)).Status)
			_, err = products.Get(testCtx(t), 2)
			require.ErrorIs(t, err, broken)
		})
	}
}

// The hits of a long list share a reader, so the verdict on one must not reach the next.
func TestGetManyJudgesEachHit(t *testing.T) {
	c := clienttest.New(t)
	var loaded []int
	numbers := cache.NewBatch(c, "number", func(_ context.Context, ids []int) (map[int][]int, error) {
		loaded = append(loaded, ids...)
		found := make(map[int][]int)
		for _, id := range ids {
			if id != 3 {
				found[id] = []int{id}
			}
		}
		return found, nil
	})
	ids := []int{0, 1, 2, 3, 4, 5, 6, 7, 2, 1}
	want := map[int][]int{0: {0}, 1: {1}, 2: {2}, 4: {4}, 5: {5}, 6: {6}, 7: {7}}
	requireLoads := func(wantLoaded ...int) {
		t.Helper()
		loaded = nil
		found, err := numbers.GetMany(t.Context(), ids)
		require.NoError(t, err)
		require.Equal(t, want, found)
		require.Equal(t, wantLoaded, loaded)
	}
	requireLoads(0, 1, 2, 3, 4, 5, 6, 7)
	requireLoads()

	require.NoError(t, numbers.Invalidate(t.Context(), 1, 4, 6))
	_, err := c.Get(t.Context(), numbers.Key(1), func(context.Context, string) (client.Value, error) {
		return client.Value{Data: []byte("[damaged")}, nil
	})
	require.NoError(t, err)
	later := cache.New(c, "number", func(context.Context, int) ([]int, error) { return []int{-4}, nil }, cache.Version(1))
	_, err = later.Get(t.Context(), 4)
	require.NoError(t, err)
	requireLoads(1, 6, 4) // the value of the later release stays
	requireLoads()
}
