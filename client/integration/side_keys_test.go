package integration

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// V12: 1 A second release has a side value. 2 SQL changes its row. 3 The follower names only the key.
func TestSchedule_V12_ARuleReachesASideValue(t *testing.T) {
	w := followed.New(t, database.Postgres, "CREATE TABLE account (id int PRIMARY KEY, cents int); INSERT INTO account VALUES (1, 1)")
	w.Map(`tables = ["public.*"]
		rule = [{ key = "account:{id:int}", from = [{ table = "account" }] }]`)
	w.Start()
	// check requires a value from the next release, and reports whether it has had hits of its side key.
	check := func(kind string, want int) (hasHits bool) {
		c := w.Client(client.Options{})
		old := cache.New(w.Client(client.Options{}), kind, func(context.Context, int) (string, error) { return "same", nil })
		next := cache.New(c, kind, func(ctx context.Context, id int) (cents int, err error) {
			err = w.Admin.QueryRowContext(ctx, "SELECT cents FROM account WHERE id = $1", id).Scan(&cents)
			return cents, err
		}, cache.Followed())
		for range 5 {
			_, err := old.Get(t.Context(), 1)
			require.NoError(t, err)
			cents, err := next.Get(t.Context(), 1)
			require.NoError(t, err)
			require.Equal(t, want, cents)
		}
		return c.Stats().Kinds[kind].SideHits > 0
	}
	require.True(t, check("account", 1))
	w.Exec("UPDATE account SET cents = 2")
	c := w.Client(client.Options{})
	require.Eventually(t, func() bool {
		found, err := c.Peek(t.Context(), "account:1")
		return err == nil && found.Status == client.Empty
	}, 30*time.Second, 10*time.Millisecond)
	require.True(t, check("account", 2))
	require.False(t, check("unfollowed", 2), "no rule covers its key")
}
