package clienttest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// installed is a fence that knows for which cluster it is installed.
type installed struct {
	*database
	cluster string
	shards  uint32
}

func (f *installed) Install(_ context.Context, cluster string, shards uint32) error {
	f.cluster, f.shards = cluster, shards
	return nil
}

func TestTimeToLiveBelowSecond(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db, c := newDatabase("1"), clienttest.Start(t)
		reader := c.Client(client.Options{TTL: 200 * time.Millisecond})
		db.reads(t, reader, "1", true)
		time.Sleep(150 * time.Millisecond)
		db.reads(t, reader, "1", true)
		db.loaded(t, 1)
		time.Sleep(100 * time.Millisecond)
		db.reads(t, reader, "1", true)
		db.loaded(t, 1)
	})
}

func TestFenceIsInstalled(t *testing.T) {
	fence := &installed{database: newDatabase("1")}
	cluster, err := clienttest.New(t, fence).Cluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, client.ClusterInfo{ID: fence.cluster, Shards: fence.shards}, cluster)
}

func TestEachCacheIsNewAndEmpty(t *testing.T) {
	t.Parallel()
	for i := range 50 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			db, c := newDatabase(fmt.Sprint(i)), clienttest.New(t)
			for range 2 {
				db.reads(t, c, fmt.Sprint(i), true)
			}
			db.loaded(t, 1)
		})
	}
}

func TestClientsShareTheCache(t *testing.T) {
	t.Parallel()
	cache, db := clienttest.Start(t), newDatabase("10")
	byAddr, err := client.New(client.Options{Addr: cache.Addr()})
	require.NoError(t, err)
	defer byAddr.Close()
	for _, c := range []*client.Client{cache.Client(client.Options{}), cache.Client(client.Options{}), byAddr} {
		db.reads(t, c, "10", true)
	}
	db.loaded(t, 1)
	require.Equal(t, cache.Addr(), cache.Addr())
}

func TestValueExpires(t *testing.T) {
	t.Parallel()
	cache, db := clienttest.Start(t), newDatabase("10")
	c := cache.Client(client.Options{TTL: time.Hour})
	db.reads(t, c, "10", true)
	cache.Advance(time.Hour - time.Minute)
	db.reads(t, c, "10", true)
	db.loaded(t, 1)
	cache.Advance(time.Minute)
	db.reads(t, c, "10", true)
	db.loaded(t, 1)
}

func TestFlush(t *testing.T) {
	t.Parallel()
	cache, db := clienttest.Start(t), newDatabase("10")
	c := cache.Client(client.Options{})
	db.reads(t, c, "10", true)
	cache.Flush()
	db.loaded(t, 1)
	db.reads(t, c, "10", true)
	db.loaded(t, 1)

	// Flushed while it is being loaded.
	require.NoError(t, c.Invalidate(t.Context(), key))
	v, err := c.Get(t.Context(), key, func(ctx context.Context, key string) (client.Value, error) {
		cache.Flush()
		return db.load(ctx, key)
	})
	require.NoError(t, err)
	require.False(t, v.Cached)
}

func TestAnotherClientHoldsTheLease(t *testing.T) {
	t.Parallel()
	cache, db := clienttest.Start(t), newDatabase("10")
	c, other := cache.Client(client.Options{}), cache.Client(client.Options{})
	held, err := other.GetWithLease(t.Context(), key, client.LeaseOptions{})
	require.NoError(t, err)
	require.Equal(t, client.Leased, held.Status)
	db.reads(t, c, "10", false)

	cache.Advance(time.Minute) // the lease expires
	db.reads(t, c, "10", true)
	err = other.SetIfLeaseValid(t.Context(), key, []byte("9"), held.Lease, client.FillOptions{})
	require.ErrorIs(t, err, client.ErrRefused)
	db.reads(t, c, "10", true)
	db.loaded(t, 2)
}

func TestLeaseExpiresDuringTheLoad(t *testing.T) {
	t.Parallel()
	cache, db := clienttest.Start(t), newDatabase("10")
	c, other := cache.Client(client.Options{}), cache.Client(client.Options{})
	v, err := c.Get(t.Context(), key, func(ctx context.Context, key string) (client.Value, error) {
		v, err := db.load(ctx, key)
		cache.Advance(time.Minute)
		db.reads(t, other, "10", true)
		return v, err
	})
	require.NoError(t, err)
	require.Equal(t, "10", string(v.Data))
	require.False(t, v.Cached, "the fill was accepted")
}

func TestIntentExpiresDuringTheWrite(t *testing.T) {
	t.Parallel()
	cache, db := clienttest.Start(t), newDatabase("10")
	c, reader := cache.Client(client.Options{Fencer: db}), cache.Client(client.Options{Fencer: db})
	attempts := 0
	err := c.Update(t.Context(), []string{key}, func(_ context.Context, in client.Intents) error {
		if attempts++; attempts == 1 {
			db.reads(t, reader, "10", false) // the intent is open
			cache.Advance(time.Minute)
			db.reads(t, reader, "10", true) // raises the fence
		}
		return db.write(in, "11")
	})
	require.NoError(t, err)
	require.Equal(t, 2, attempts, "the fence rejects the first attempt")
	db.reads(t, reader, "11", true)
}

// A channel belongs to the bubble in which it was made, so no client may use another one's.
func TestBubble(t *testing.T) {
	db, outside := newDatabase("10"), clienttest.New(t)
	for range 3 {
		db.reads(t, outside, "10", true)
		bubble.Test(t, func(t *testing.T) {
			db := newDatabase("10")
			c := clienttest.Start(t).Client(client.Options{TTL: time.Hour})
			for range 3 {
				for range 20 { // so many that callers read their replies themselves
					db.reads(t, c, "10", true)
				}
				db.loaded(t, 1)
				time.Sleep(time.Hour)
			}
		})
	}
}

// BenchmarkNew is the whole cost for a test: a cache, a client with a connection, and their end.
func BenchmarkNew(b *testing.B) {
	b.ReportAllocs()
	db := newDatabase("10")
	for b.Loop() {
		test := &oneTest{TB: b}
		db.reads(b, clienttest.New(test), "10", true)
		test.end()
	}
}

// oneTest is a test inside of a benchmark.
type oneTest struct {
	testing.TB
	cleanups []func()
}

func (t *oneTest) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

func (t *oneTest) end() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
}

// TestEndWithWaitingClient: a test may end while a client that it has forgotten to close waits for the load of another.
func TestEndWithWaitingClient(t *testing.T) {
	var waiting *client.Client
	ended := make(chan error, 1)
	t.Run("forgets", func(t *testing.T) {
		cache := clienttest.Start(t)
		held, err := cache.Client(client.Options{}).GetWithLease(t.Context(), key, client.LeaseOptions{})
		require.NoError(t, err)
		require.Equal(t, client.Leased, held.Status)
		waiting, err = client.New(client.Options{Addr: cache.Addr()})
		require.NoError(t, err)
		go func() {
			_, err := waiting.GetWithLease(context.Background(), key, client.LeaseOptions{Wait: time.Minute})
			ended <- err
		}()
		require.Eventually(t, func() bool { return waiting.Stats().Dials > 0 }, time.Minute, time.Millisecond)
	})
	<-ended // with the lease of the client that is closed, or without an answer
	require.NoError(t, waiting.Close())
}

func TestBatchesOfEachSizeAreCached(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clienttest.Start(t).Client(client.Options{})
		load := func(_ context.Context, ids []int) (map[int]int, error) {
			return cache.ByID(ids, func(id int) int { return id }), nil
		}
		rows := cache.NewBatch(c, strings.Repeat("k", 60), load)
		began := time.Now()
		var ids []int
		for size := 10; size <= 120; size += 10 {
			for range 10 { // after some single requests, the caller writes its own
				ids = append(ids, len(ids))
				_, err := rows.Get(t.Context(), -len(ids))
				require.NoError(t, err)
			}
			require.NoError(t, rows.Invalidate(t.Context(), ids...))
			_, err := rows.GetMany(t.Context(), ids)
			require.NoError(t, err)
		}
		require.Zero(t, c.Stats().Errors)
		require.Less(t, time.Since(began), time.Second)
	})
}

// Simulated time stands still during a load, as the clock of Windows does for up to 15 ms.
func TestLoadsWithinATickAreCounted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clienttest.Start(t).Client(client.Options{})
		load := func(_ context.Context, ids []int) (map[int]int, error) {
			return cache.ByID(ids, func(id int) int { return id }), nil
		}
		rows := cache.NewBatch(c, "row", load)
		_, err := rows.Get(t.Context(), 1)
		require.NoError(t, err)
		_, err = rows.GetMany(t.Context(), []int{1, 2, 3})
		require.NoError(t, err)
		require.EqualValues(t, 3, c.Stats().Kinds["row"].Loads)
	})
}
