package cache_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
)

// 1: an old release loads rights from a role. 2: a new one raises the version of roles. 3: each must get its own rights.
func TestSchedule_V8_TheVersionOfAPartReachesItsWhole(t *testing.T) {
	node, loads := clienttest.Start(t), 0
	release := func(role string, version uint16) *cache.Cache[int, string] {
		c := node.Client(client.Options{})
		roles := cache.New(c, "role", func(_ context.Context, id int) (string, error) {
			if id == 0 && version == 1 {
				return "", cache.ErrNotFound
			}
			return role, nil
		}, cache.Version(version))
		return cache.New(c, "rights", func(ctx context.Context, id int) (string, error) {
			loads++
			return roles.Get(ctx, id)
		})
	}
	older, newer := release("admin", 1), release("viewer", 2)
	for range 3 {
		require.Equal(t, "admin", get(t, older, 1))
		require.Equal(t, "viewer", get(t, newer, 1))
	}
	require.Equal(t, 2, loads, "both releases keep their hits")

	_, err := older.Get(t.Context(), 0)
	require.ErrorIs(t, err, cache.ErrNotFound)
	require.Equal(t, "viewer", get(t, newer, 0))
	before := loads
	require.Equal(t, "viewer", get(t, release("viewer", 2), 0))
	require.Equal(t, before, loads, "so does a new instance of it")
}

func TestACycleOfLoadersFailsAtOnce(t *testing.T) {
	c, loads := clienttest.New(t), 0
	var teams, batches *cache.Cache[int, int]
	teams = cache.New(c, "team", func(ctx context.Context, id int) (int, error) {
		loads++
		return teams.Get(ctx, 1-id)
	})
	_, err := teams.Get(prompt(t), 0)
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "team:0")
	require.Equal(t, 2, loads)
	_, err = teams.GetMany(prompt(t), []int{0, 1})
	require.ErrorIs(t, err, client.ErrInvalid)

	batches = cache.NewBatch(c, "batch", func(ctx context.Context, ids []int) (map[int]int, error) {
		return batches.GetMany(ctx, append(ids, 3))
	})
	_, err = batches.GetMany(prompt(t), []int{1, 2})
	require.ErrorIs(t, err, client.ErrInvalid)

	var again client.Loader
	again = func(ctx context.Context, key string) (client.Value, error) { return c.Get(ctx, key, again) }
	_, err = c.Get(prompt(t), "plain", again)
	require.ErrorIs(t, err, client.ErrInvalid)
}

func TestTheContextOfAFinishedLoaderIsNoCycle(t *testing.T) {
	var kept context.Context
	rows := cache.New(clienttest.New(t), "row", func(ctx context.Context, id int) (int, error) {
		kept = context.WithoutCancel(ctx)
		return id, nil
	})
	get(t, rows, 1)
	require.NoError(t, rows.Invalidate(t.Context(), 1))
	_, err := rows.Get(kept, 1)
	require.NoError(t, err)
}
