package cache_test

import (
	"context"
	"database/sql"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// TestObserversGetTheKind: the metrics of a client have a series for each cache.
func TestObserversGetTheKind(t *testing.T) {
	c := connect(t, testnode.Start(t))
	var reads []client.ReadEvent
	c.Observe(client.Observer{Read: func(_ context.Context, e client.ReadEvent) {
		require.Equal(t, e.Cause != "", e.Load > 0)
		e.Duration, e.Load = 0, 0
		reads = append(reads, e)
	}})
	products := cache.New(c, "product", newTable(sql.ErrNoRows, pencil).one)
	_, err := products.Get(testCtx(t), 7)
	require.NoError(t, err)
	_, err = products.GetMany(testCtx(t), []int64{7, 8})
	require.NoError(t, err)
	require.Equal(t, []client.ReadEvent{
		{Result: client.ReadLoaded, Kind: "product", Keys: 1, Cause: client.MissAbsent},
		{Result: client.ReadHit, Kind: "product", Keys: 1},
		{Result: client.ReadLoaded, Kind: "product", Keys: 1, Cause: client.MissAbsent},
	}, reads)
}

// TestFreshnessChecks finds a write that bypasses the cache, and takes no value of another release for old.
func TestFreshnessChecks(t *testing.T) {
	c := connect(t, testnode.Start(t))
	rows := newTable(sql.ErrNoRows, pencil)
	ctx := testCtx(t)
	earlier, later := cache.New(c, "product", rows.one), cache.New(c, "product", rows.one, cache.Version(2))
	_, err := later.Get(ctx, 7)
	require.NoError(t, err)

	var fresh, stale atomic.Int32
	c.Observe(client.Observer{Freshness: func(_ context.Context, _ string, staleFor time.Duration) {
		if staleFor > 0 {
			stale.Add(1)
		} else {
			fresh.Add(1)
		}
	}})
	c.CheckFreshness(client.FreshnessOptions{Share: 1, Pause: time.Nanosecond, Grace: -1})
	for range 20 {
		_, err := earlier.Get(ctx, 7)
		require.NoError(t, err)
	}
	read := func(done *atomic.Int32) {
		t.Helper()
		require.Eventually(t, func() bool { _, err := later.Get(ctx, 7); return err == nil && done.Load() > 0 }, time.Minute, time.Millisecond)
	}
	read(&fresh)
	require.Zero(t, stale.Load())
	require.NoError(t, rows.put(product{ID: 7, Cents: 130})(ctx, client.Intents{}))
	read(&stale)
}
