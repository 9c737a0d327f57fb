package cache_test

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// refreshing are options with which a value is refreshed early if it has less than five minutes left.
var refreshing = []cache.Option{cache.TTL(time.Hour), cache.MissingTTL(10 * time.Minute)}

const almostExpired = 2 * time.Minute

func TestLifetimesDiffer(t *testing.T) {
	all, ids := numbered(200)
	for _, ttl := range []time.Duration{2 * time.Second, 10 * time.Second, time.Hour} {
		c := connect(t, testnode.Start(t))
		products := cache.NewBatch(c, "product", newTable(sql.ErrNoRows, all...).many, cache.TTL(ttl))
		_, err := products.GetMany(testCtx(t), ids)
		require.NoError(t, err)
		seen := make(map[time.Duration]bool)
		for _, id := range ids {
			if left := peek(t, c, products.Key(id)).TTL; left > 0 {
				require.LessOrEqual(t, left, ttl)
				seen[left] = true
			}
		}
		if ttl == time.Hour { // the others may have expired on a slow machine
			require.Greater(t, len(seen), 50)
			require.Greater(t, slices.Min(slices.Collect(maps.Keys(seen))), 50*time.Minute)
		}
	}
}

// One reader loads a value again before it expires. The others get the old one meanwhile.
func TestEarlyRefresh(t *testing.T) {
	c := connect(t, testnode.Start(t))
	rows := newTable(sql.ErrNoRows, pencil)
	products := cache.New(c, "product", rows.one, refreshing...)
	read := func(want product) {
		t.Helper()
		p, err := products.Get(testCtx(t), 7)
		require.NoError(t, err)
		require.Equal(t, want, p)
	}
	old := `{"id":7,"category":"office","cents":1}`
	store(t, c, "product:7", old, client.FillOptions{TTL: almostExpired})
	loading, goOn := make(chan struct{}), make(chan struct{})
	rows.during = func() { close(loading); <-goOn }
	var first sync.WaitGroup
	first.Go(func() { read(pencil) })
	<-loading
	read(product{ID: 7, Category: "office", Cents: 1})
	close(goOn)
	first.Wait()
	read(pencil)
	require.Equal(t, 1, rows.count())
	require.Greater(t, peek(t, c, "product:7").TTL, 50*time.Minute)

	// The old value is still right if the load fails.
	store(t, c, "product:7", old, client.FillOptions{TTL: almostExpired})
	rows.during = func() { panic("broken") }
	read(product{ID: 7, Category: "office", Cents: 1})
	require.Equal(t, 2, rows.count())
}

// That a row is missing is remembered for less time than the default for an early refresh of a value allows.
func TestMissingRowIsNotRefreshedAllTheTime(t *testing.T) {
	rows := newTable(sql.ErrNoRows)
	products := cache.New(connect(t, testnode.Start(t)), "product", rows.one, cache.TTL(24*time.Hour), cache.MissingTTL(time.Hour))
	for range 5 {
		_, err := products.Get(testCtx(t), 7)
		require.ErrorIs(t, err, cache.ErrNotFound)
	}
	require.Equal(t, 1, rows.count())
}

func TestStaleValuesAreForThoseThatWantThem(t *testing.T) {
	node := testnode.Start(t)
	c := connect(t, node)
	rows := newTable(sql.ErrNoRows, pencil)
	products := cache.New(c, "product", rows.one)
	patient := cache.New(connect(t, node), "product", rows.one, cache.StaleFor(time.Minute))
	dearer := pencil
	dearer.Cents++
	read := func(from *cache.Cache[int64, product], want product) {
		t.Helper()
		p, err := from.Get(testCtx(t), 7)
		require.NoError(t, err)
		require.Equal(t, want, p)
		many, err := from.GetMany(testCtx(t), []int64{7})
		require.NoError(t, err)
		require.Equal(t, want, many[7])
	}
	read(patient, pencil)
	rows.set(dearer)
	require.NoError(t, patient.Invalidate(testCtx(t), 7))

	loading, goOn := make(chan struct{}), make(chan struct{})
	rows.during = func() { close(loading); <-goOn }
	var readers sync.WaitGroup
	readers.Go(func() { read(products, dearer) })
	<-loading
	read(patient, pencil)
	readers.Go(func() { read(products, dearer) }) // waits
	close(goOn)
	readers.Wait()
	read(patient, dearer)
	require.Equal(t, 2, rows.count())

	// An update leaves no copy.
	rows.during = nil
	require.NoError(t, patient.Update(testCtx(t), 7, rows.put(pencil)))
	read(patient, pencil)
}

func TestWarm(t *testing.T) {
	all, ids := numbered(100)
	c := connect(t, testnode.Start(t))
	rows := newTable(sql.ErrNoRows, all...)
	products := cache.NewBatch(c, "product", rows.many)
	var steps []int
	began := time.Now()
	require.NoError(t, products.Warm(testCtx(t), ids, 400, func(done int) { steps = append(steps, done) }))
	require.GreaterOrEqual(t, time.Since(began), 200*time.Millisecond, "80 ids need that long before the rest begins")
	require.Equal(t, []int{40, 80, 100}, steps)
	require.Equal(t, 3, rows.count())
	_, err := products.GetMany(testCtx(t), ids)
	require.NoError(t, err)
	require.Equal(t, 3, rows.count())
	require.NoError(t, products.Warm(testCtx(t), ids[:1], 1))

	require.ErrorIs(t, products.Warm(testCtx(t), ids, 0), client.ErrInvalid)
	ctx, cancel := context.WithCancel(testCtx(t))
	steps = nil
	err = products.Warm(ctx, ids, 1, func(done int) { steps = append(steps, done); cancel() })
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, []int{1}, steps)

	broken := errors.New("broken")
	fails := cache.NewBatch(c, "other", func(_ context.Context, ids []int64) (map[int64]int, error) {
		if ids[0] == 2 {
			return nil, broken
		}
		return nil, nil
	})
	steps = nil
	require.ErrorIs(t, fails.Warm(testCtx(t), ids, 10, func(done int) { steps = append(steps, done) }), broken)
	require.Equal(t, []int{1, 2}, steps, "the rest begins with the id that failed")
}

// A loader that fails does not take away the value that StaleFor allows, whichever call reads it.
func TestStaleValueOutlivesFailureOfLoader(t *testing.T) {
	broken := errors.New("broken")
	rows := newTable(sql.ErrNoRows, pencil)
	fails := false
	products := cache.NewBatch(connect(t, testnode.Start(t)), "product", func(ctx context.Context, ids []int64) (map[int64]product, error) {
		if fails {
			return nil, broken
		}
		return rows.many(ctx, ids)
	}, cache.StaleFor(time.Minute))
	_, err := products.Get(testCtx(t), 7)
	require.NoError(t, err)
	require.NoError(t, products.Invalidate(testCtx(t), 7))
	fails = true
	for range 2 {
		p, err := products.Get(testCtx(t), 7)
		require.NoError(t, err)
		require.Equal(t, pencil, p)
		found, err := products.GetMany(testCtx(t), []int64{7})
		require.NoError(t, err)
		require.Equal(t, map[int64]product{7: pencil}, found)
	}
	found, err := products.GetMany(testCtx(t), []int64{7, 8})
	require.ErrorIs(t, err, broken, "8 has no value")
	require.Equal(t, map[int64]product{7: pencil}, found)
}
