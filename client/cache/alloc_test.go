//go:build !race

// With the race detector, a sync.Pool forgets at random.

package cache_test

import (
	"context"
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestHitCostsOnlyTheCodec(t *testing.T) {
	read := hits(t)
	raw, typed := testing.AllocsPerRun(1000, read["raw"]), testing.AllocsPerRun(1000, read["typed"])
	require.LessOrEqual(t, typed, raw)
}

func TestAHitCopiesNoString(t *testing.T) {
	c := separateNode(t, 0)
	allocations := func(read func() error) float64 {
		return testing.AllocsPerRun(1000, func() {
			if err := read(); err != nil {
				t.Error(err)
			}
		})
	}
	byNumber := cache.New(c, "number", constant(1))
	byText := cache.New(c, "text", func(context.Context, string) (int, error) { return 1, nil })
	withoutStrings := allocations(func() error {
		_, err := byNumber.Get(t.Context(), 1)
		return err
	})
	withStrings := allocations(func() error {
		_, err := byText.Tenant("ann@example.com").Get(t.Context(), "id")
		return err
	})
	const view = 2 // the cache and its prefix
	require.LessOrEqual(t, withStrings, withoutStrings+view)
}

// separateNode returns a client whose node allocates in another process.
func separateNode(t *testing.T, nearBytes int) *client.Client {
	process.NeedsTime(t)
	node := process.Start(t, process.Options{})
	c, err := client.New(client.Options{Addr: node.Listen, PoolSize: 1, NearBytes: nearBytes, RequestTimeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

type smallRow struct {
	ID, Cents int
	Name      string
}

func loadSmallRow(_ context.Context, id int) (smallRow, error) {
	return smallRow{id, id, "the product with the number " + strconv.Itoa(id)}, nil
}

// readRows reads so many rows from an id on, and returns the state of the heap after a collection.
func readRows(t *testing.T, rows *cache.Cache[int, smallRow], from, count int) (heap runtime.MemStats) {
	for id := range count {
		if _, err := rows.Get(context.Background(), from+id); err != nil {
			t.Fatal(err)
		}
	}
	runtime.GC()
	runtime.GC() // for the pools
	runtime.ReadMemStats(&heap)
	return heap
}

func TestAMissIsLight(t *testing.T) {
	const count = 5000
	rows := cache.New(separateNode(t, 0), "row", loadSmallRow)
	before := readRows(t, rows, 0, 100)
	after := readRows(t, rows, 1000, count)
	assert.LessOrEqual(t, int(after.Mallocs-before.Mallocs)/count, 62)
	assert.LessOrEqual(t, int(after.TotalAlloc-before.TotalAlloc)/count, 4200)
}

func TestBatchesAreLight(t *testing.T) {
	const count = 500
	rows := cache.New(separateNode(t, 0), "row", func(_ context.Context, id string) (int, error) { return len(id), nil })
	ids := make([]string, count)
	for i := range ids {
		ids[i] = fmt.Sprintf("%08x-0000-4000-8000-00000000000a", i)
	}
	hits := testing.AllocsPerRun(20, func() {
		found, err := rows.GetMany(t.Context(), ids)
		require.NoError(t, err)
		require.Len(t, found, count)
	})
	assert.Less(t, hits, 2.2*count, "a hit needs its key and its value")
	assert.Less(t, testing.AllocsPerRun(20, func() { require.NoError(t, rows.Invalidate(t.Context(), ids...)) }), count/10.0)
}

func TestACopyIsLight(t *testing.T) {
	const count = 10_000
	c := separateNode(t, 1<<30)
	rows := cache.New(c, "row", loadSmallRow, cache.Near())
	before := readRows(t, rows, 0, count)
	var after runtime.MemStats
	for began := time.Now(); ; {
		hits := c.Stats().CopyHits
		after = readRows(t, rows, 0, count)
		if c.Stats().CopyHits-hits > count*9/10 {
			break
		}
		require.Less(t, time.Since(began), time.Minute, "the copies do not serve")
	}
	assert.Less(t, int(after.HeapObjects-before.HeapObjects), count*55/10)
	assert.Less(t, int(after.HeapAlloc-before.HeapAlloc)/count, 500)
	runtime.KeepAlive(rows)
}

func TestNearBytesBoundsSmallCopies(t *testing.T) {
	const count, limit = 20_000, 4 << 20
	rows := cache.New(separateNode(t, limit), "row", loadSmallRow, cache.Near())
	before := readRows(t, rows, 0, count)
	for id := range 3 * count { // each three times in a row, so that it gets a copy
		_, err := rows.Get(t.Context(), id/3)
		require.NoError(t, err)
	}
	after := readRows(t, rows, 0, 1)
	assert.Less(t, int(after.HeapAlloc-before.HeapAlloc), limit)
	assert.Greater(t, int(after.HeapAlloc-before.HeapAlloc), limit/2)
	runtime.KeepAlive(rows)
}
