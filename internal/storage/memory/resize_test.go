//go:build !race

// One goroutine and millions of records: the race detector would see nothing, slowly.

package memory

import (
	"errors"
	"fmt"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func putMany(t testing.TB, c *Cache, name string, n, size int) {
	for i := range n {
		put(t, c.Partition(i%c.Partitions()), fmt.Sprint(name, i), Item{Value: value(size, 'x')})
	}
}

func countMany(c *Cache, name string, n int) (found int) {
	for i := range n {
		if _, ok := peek(c.Partition(i%c.Partitions()), fmt.Sprint(name, i), 0); ok {
			found++
		}
	}
	return found
}

func TestGrownCacheHoldsMore(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	c := newCache(t, Options{Bytes: 4 * mib, Reserve: 32 * mib, MaxItem: 4 * kib})
	putMany(t, c, "a", 20_000, 300) // 7 MB
	before := c.Stats()
	require.Positive(t, before.Evictions)
	_, err := resize(c, 24*mib)
	require.NoError(t, err)
	putMany(t, c, "b", 50_000, 300)
	s := c.Stats()
	require.Equal(t, before.Evictions, s.Evictions)
	require.EqualValues(t, 24*mib, s.Limit)
	require.Greater(t, s.Used, int64(16*mib))
	require.LessOrEqual(t, s.Used, s.Limit)
	require.Equal(t, 50_000, countMany(c, "b", 50_000))
}

func TestShrunkCacheKeepsToItsBudget(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	c := newCache(t, Options{Bytes: 16 * mib, MaxItem: 4 * kib})
	putMany(t, c, "old", 20_000, 300)
	putMany(t, c, "new", 20_000, 300)
	for i := range 1000 {
		_, _ = get(c.Partition(i%c.Partitions()), fmt.Sprint("old", i), 0)
	}
	before := c.Stats()
	calls, err := resize(c, 8*mib)
	require.NoError(t, err)
	s := c.Stats()
	require.EqualValues(t, 8*mib, s.Limit)
	require.LessOrEqual(t, s.Used, s.Limit)
	require.Greater(t, s.Bytes, s.Limit/2, "no more items were evicted than necessary")
	require.GreaterOrEqual(t, calls, int(before.Used-s.Used)/c.layout.segment, "at most a segment in each call")
	require.Equal(t, 1000, countMany(c, "old", 1000), "read items got their second chance")

	for range 3 {
		putMany(t, c, "more", 40_000, 300)
		s = c.Stats()
		require.LessOrEqual(t, s.Used, s.Limit)
	}
	_, err = resize(c, 16*mib)
	require.NoError(t, err)
	evicted := c.Stats().Evictions
	putMany(t, c, "again", 15_000, 300)
	require.Equal(t, evicted, c.Stats().Evictions)
	require.Greater(t, c.Stats().Used, int64(8*mib))
}

// The budget cannot be smaller than the index and a few segments. The error has the
// smallest possible one, and nothing has changed.
func TestBudgetTooSmall(t *testing.T) {
	t.Parallel()
	c := newCache(t, Options{Bytes: 16 * mib, MaxItem: 4 * kib})
	putMany(t, c, "a", 60_000, 10)
	before := c.Stats()
	_, err := resize(c, 1*mib)
	var refused *BudgetError
	require.ErrorAs(t, err, &refused)
	require.Greater(t, refused.Least, int64(mib))
	require.Equal(t, before, c.Stats())
	_, err = resize(c, refused.Least-blockSize)
	require.ErrorAs(t, err, &refused)
	_, err = resize(c, refused.Least)
	require.NoError(t, err)
	require.LessOrEqual(t, c.Stats().Used, refused.Least)
	putMany(t, c, "b", 60_000, 10)
	putMany(t, c, "c", 2000, 4000)
	require.LessOrEqual(t, c.Stats().Used, refused.Least)
}

func TestBudgetTooLarge(t *testing.T) {
	c := newCache(t, Options{Bytes: 4 * mib, Reserve: 8 * mib, MaxItem: 4 * kib})
	_, err := resize(c, 9*mib)
	var refused *BudgetError
	require.ErrorAs(t, err, &refused)
	require.Zero(t, refused.Least)
	require.EqualValues(t, 4*mib, c.Stats().Limit)
}

// If the system has less address space than Reserve, New reserves less.
func TestReserveTooLarge(t *testing.T) {
	c := newCache(t, Options{Bytes: 4 * mib, Reserve: 1 << 62, MaxItem: 4 * kib})
	putMany(t, c, "a", 1000, 300)
	require.Equal(t, 1000, countMany(c, "a", 1000))
	_, err := resize(c, 8*mib)
	require.NoError(t, err)
}

// The index of one partition can make a budget too small. Then no partition evicts anything.
func TestRefusedResizeEvictsNothing(t *testing.T) {
	c := newCache(t, Options{Bytes: 16 * mib, MaxItem: 64 * kib})
	require.Greater(t, c.Partitions(), 1)
	putMany(t, c, "a", 10_000, 300)
	last := c.Partition(c.Partitions() - 1)
	for i := 0; last.ofTables < c.Partitions()*last.seg.size; i++ {
		put(t, last, fmt.Sprint(i), Item{})
	}
	before := c.Stats()
	_, err := resize(c, int64((leastRecords+1)*c.layout.segment*c.Partitions()))
	require.Error(t, err)
	require.Equal(t, before, c.Stats())
	require.NoError(t, checkShares(c))
}

// An error of the function that holds the locks stops Resize.
func TestResizeStops(t *testing.T) {
	c := newCache(t, Options{Bytes: 16 * mib, MaxItem: 4 * kib})
	putMany(t, c, "a", 40_000, 300)
	stop := errors.New("stop")
	for _, after := range []int{0, 1, c.Partitions() + 2} {
		calls := 0
		err := c.Resize(10*mib, func(i int, f func(*Partition)) error {
			if calls++; calls > after {
				return stop
			}
			f(c.Partition(i))
			return nil
		})
		require.ErrorIs(t, err, stop)
		require.EqualValues(t, 16*mib, c.Stats().Limit)
	}
	_, err := resize(c, 10*mib)
	require.NoError(t, err)
	require.LessOrEqual(t, c.Stats().Used, int64(10*mib))
}

func TestPerSegmentBytes(t *testing.T) {
	require.EqualValues(t, perSegmentBytes, unsafe.Sizeof(segment{})+2*unsafe.Sizeof(uint32(0)))
}
