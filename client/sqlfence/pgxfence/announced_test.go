package pgxfence_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
)

// newCache replaces the writer's cluster by a real one. The client's Fencer has no optional methods, so no check in the
// background uses the connection whose writes are counted.
func (w *writer) newCache(t *testing.T) *client.Client {
	require.NoError(t, w.f.Retire(t.Context(), "c"))
	return newCacheWithFencer(t, w.f, struct{ client.Fencer }{w.f})
}

func announce(keys ...string) func(context.Context, pgx.Tx) error {
	return func(ctx context.Context, _ pgx.Tx) error { return client.Announce(ctx, keys...) }
}

func TestTheCheckOfAnnouncedKeysTakesOneRoundTrip(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		c := w.newCache(t)
		trips := func(keys ...string) int64 {
			w.writes.Store(0)
			require.NoError(t, c.Update(t.Context(), nil, w.f.Write(announce(keys...)), client.MayAnnounce()))
			return w.writes.Load()
		}
		trips("warm")
		require.EqualValues(t, 2, trips(), "BEGIN and COMMIT")
		require.EqualValues(t, 3, trips("a"))
		require.EqualValues(t, 3, trips("a", "b", "c", "d"))
	})
}

func TestMayAnnounceWithoutKeys(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		c := w.newCache(t)
		const insert = "INSERT INTO things VALUES (1)"
		for _, write := range []client.WriteFunc{w.f.Exec(insert), w.f.Batch(func(b *pgx.Batch) { b.Queue(insert) })} {
			require.NoError(t, c.Update(t.Context(), nil, write, client.MayAnnounce()))
		}
		require.EqualValues(t, 2, w.count(t, "things"))
	})
}

func TestSchedule_U20_QueryKeepsItsHits(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		c := w.newCache(t)
		values := cache.New(c, "value", pgxfence.Query[int](w.f, "SELECT $1::int", pgx.RowTo[int]))
		err := c.Update(t.Context(), nil, func(ctx context.Context, _ client.Intents) error {
			_, err := values.Get(ctx, 1)
			require.NoError(t, err)
			return client.RolledBack(pgx.ErrNoRows)
		}, client.MayAnnounce(), client.WithIntent(time.Minute))
		require.ErrorIs(t, err, pgx.ErrNoRows)
		left, err := c.Peek(t.Context(), values.Key(1))
		require.NoError(t, err)
		require.Equal(t, client.Hit, left.Status)
	})
}
