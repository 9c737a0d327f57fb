//go:build !race

// One goroutine and millions of records: the race detector would see nothing, slowly.

package memory

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func requireAll(t testing.TB, p *Partition, n int, now int64) {
	for i := range n {
		_, ok := peek(p, fmt.Sprint("fill", i), now)
		require.True(t, ok, "item %d of %d", i, n)
	}
}

func TestHotOverwritesEvictNothing(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	for _, size := range []int{20, 100, 1000, 4000} {
		for _, hot := range []int{10, 500, 4000} {
			t.Run(fmt.Sprintf("items of %d, overwrites to %d", size, hot), func(t *testing.T) {
				_, p := onePartition(t)
				n := fillTo(t, p, 0.8, size, 0)
				r := rand.New(rand.NewPCG(1, 2))
				for i := range 20_000 {
					put(t, p, "hot", Item{Version: uint64(i), Value: value(1+r.IntN(hot), 'h')})
				}
				it, ok := get(p, "hot", 0)
				require.True(t, ok)
				require.EqualValues(t, 19_999, it.Version)
				requireAll(t, p, n, 0)
				require.Zero(t, p.evictions)
			})
		}
	}
}

// Random overwrites with changing sizes leave dead records in all segments; everything
// still fits.
func TestScatteredOverwritesEvictNothing(t *testing.T) {
	_, p := onePartition(t)
	n := fillTo(t, p, 0.7, 300, 0)
	r := rand.New(rand.NewPCG(3, 4))
	for range 50_000 {
		put(t, p, fmt.Sprint("fill", r.IntN(n)), Item{Value: value(200+r.IntN(200), 'x')})
	}
	requireAll(t, p, n, 0)
	require.Zero(t, p.evictions)
	require.Positive(t, p.cleaned)
}

// After a change of value sizes, the new values use all the room of the old ones.
func TestValueSizesShift(t *testing.T) {
	t.Parallel()
	_, p := onePartition(t)
	for _, size := range []int{50, 4000, 700, 20, 4000} {
		for i := range 3 * reach(p) / (size + 40) {
			put(t, p, fmt.Sprint(size, "-", i), Item{Value: value(size, 'x')})
		}
		payload := 0
		p.Each(0, func(key []byte, it Item) bool { payload += len(key) + len(it.Value) + fixedHeader; return true })
		require.Greater(t, float64(payload), 0.85*float64(reach(p)), "size %d", size)
	}
}

func TestDeletedRoomIsReused(t *testing.T) {
	_, p := onePartition(t)
	n := fillTo(t, p, 0.95, 300, 0)
	for i := range n {
		require.True(t, p.Delete(p.hashOf(fmt.Append(nil, "fill", i)), fmt.Append(nil, "fill", i)))
	}
	require.Zero(t, p.live)
	fillTo(t, p, 0.95, 1000, 0)
}

func TestExpiryFreesRoom(t *testing.T) {
	c, p := onePartition(t)
	fillTo(t, p, 0.95, 300, 1000*ExpiryStep)
	for i := range 500 {
		put(t, p, fmt.Sprint("new", i), Item{Stored: 1000 * ExpiryStep, Value: value(1000, 'n')})
	}
	require.Zero(t, p.evictions, "expired items are removed first, without a call on their keys")
	for i := range 500 {
		_, ok := get(p, fmt.Sprint("new", i), 1001*ExpiryStep)
		require.True(t, ok)
	}
	s := c.Stats()
	require.Positive(t, s.Reclaimed)
	require.Zero(t, s.Expired)

	put(t, p, "short", Item{Expires: 2000 * ExpiryStep})
	live := p.live
	_, ok := peek(p, "short", 2000*ExpiryStep-1)
	require.True(t, ok)
	_, ok = peek(p, "short", 2000*ExpiryStep)
	require.False(t, ok)
	require.Less(t, p.live, live, "freed by the call that found it expired")
	_, ok = peek(p, "short", 2000*ExpiryStep-1)
	require.False(t, ok, "time does not go back")
	require.EqualValues(t, 1, c.Stats().Expired)
}

func TestReadItemsSurviveEviction(t *testing.T) {
	_, p := onePartition(t)
	n := fillTo(t, p, 0.9, 300, 0)
	hot := n / 5
	for i := range hot {
		_, _ = get(p, fmt.Sprint("fill", i), 0)
	}
	for i := range 20 * n {
		put(t, p, fmt.Sprint("cold", i), Item{Value: value(300, 'c')})
		_, _ = get(p, fmt.Sprint("fill", i%hot), 0)
	}
	kept := 0
	for i := range hot {
		if _, ok := peek(p, fmt.Sprint("fill", i), 0); ok {
			kept++
		}
	}
	require.Equal(t, hot, kept, "read in every round, they survive puts of twenty times the budget")
	left := 0
	for i := hot; i < n; i++ {
		if _, ok := peek(p, fmt.Sprint("fill", i), 0); ok {
			left++
		}
	}
	require.Less(t, left*300, p.seg.size, "at most the rest of a segment that became a proven one")
}

// If all items were read lately, a put still evicts some, without much work.
func TestAllHot(t *testing.T) {
	_, p := onePartition(t)
	for i := range 20_000 {
		key := fmt.Sprint("k", i)
		cleaned := p.cleaned
		put(t, p, key, Item{Value: value(1+i%4000, 'x')})
		require.LessOrEqual(t, p.cleaned-cleaned, uint64(8))
		for range maxUse {
			_, ok := get(p, key, 0)
			require.True(t, ok)
		}
	}
	require.Positive(t, p.evictions)
}

// Records as large as a segment find room among small ones that were all read.
func TestLargeAmongHot(t *testing.T) {
	t.Parallel()
	const large = 120 * kib
	m := newModel(t, Options{Bytes: 1200 * kib, MaxItem: large})
	for i := range 30_000 {
		key := fmt.Sprint("k", i)
		require.NoError(t, m.put(key, Item{Version: uint64(i), Value: value(i%150, 'x')}))
		for range maxUse {
			require.NoError(t, m.get(key, true))
		}
		if i%1000 == 0 {
			key := fmt.Sprint("large", i)
			require.NoError(t, m.put(key, Item{Value: value(large, 'l')}))
			_, ok := peek(m.p, key, m.now)
			require.True(t, ok)
			require.NoError(t, m.check())
		}
	}
}

// No call copies much more than a segment, with any mix of sizes.
func TestCleaningIsBounded(t *testing.T) {
	t.Parallel()
	c := newCache(t, Options{Bytes: 20 * mib, MaxItem: 200 * kib})
	p := c.Partition(0)
	r := rand.New(rand.NewPCG(5, 6))
	worst := uint64(0)
	for i := range 60_000 {
		size := r.IntN(300)
		if r.IntN(50) == 0 {
			size = r.IntN(200 * kib)
		}
		key := fmt.Sprint("k", r.IntN(20_000))
		if i%2 == 0 {
			_, _ = get(p, key, 0)
		}
		moved := p.moved
		put(t, p, key, Item{Value: value(size, 'x')})
		worst = max(worst, (p.moved-moved)/uint64(p.seg.size))
	}
	require.Positive(t, p.evictions)
	require.LessOrEqual(t, worst, uint64(4))
}

func TestUsedNeverAboveLimit(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	c := newCache(t, Options{Bytes: 3 * mib, MaxItem: 30 * kib})
	r := rand.New(rand.NewPCG(7, 8))
	require.Less(t, c.Stats().Used, c.Stats().Limit/4, "memory is taken when items are stored")
	for i := range 60_000 {
		p := c.Partition(r.IntN(c.Partitions()))
		size := []int{0, 30, 300, 30 * kib}[i/1000%4]
		put(t, p, fmt.Sprint(i), Item{Value: value(r.IntN(size+1), 'x')})
		s := c.Stats()
		require.LessOrEqual(t, s.Used, s.Limit)
		require.LessOrEqual(t, s.Bytes+s.Index, s.Used)
	}
	s := c.Stats()
	require.Greater(t, s.Used, s.Limit/10*9)
}

// Items that were read on probation survive any number of keys that are stored once,
// even if they are not read meanwhile.
func TestScanKeepsProvenItems(t *testing.T) {
	_, p := onePartition(t)
	n := fillTo(t, p, 0.9, 300, 0)
	proven := n / 2
	for i := range proven {
		_, _ = get(p, fmt.Sprint("fill", i), 0)
	}
	for i := range 20 * n {
		put(t, p, fmt.Sprint("scan", i), Item{Value: value(300, 's')})
	}
	left := 0
	for i := range proven {
		if _, ok := peek(p, fmt.Sprint("fill", i), 0); ok {
			left++
		}
	}
	require.Greater(t, left, proven*95/100)
}

// getOrPut reads a key, and stores it after a miss.
func getOrPut(t *testing.T, p *Partition, key string) bool {
	_, ok := get(p, key, 0)
	if !ok {
		put(t, p, key, Item{Value: value(300, 'v')})
	}
	return ok
}

// Keys that are read in a loop, and would all fit, replace proven items that are not read
// any more, because their traces show that they return.
func TestLoopReplacesIdleProvenItems(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	p := newCache(t, Options{Bytes: 16 * mib, MaxItem: 64 * kib, MaxPartitions: 1}).Partition(0)
	n := fillTo(t, p, 0.9, 300, 0)
	for i := range n {
		_, _ = get(p, fmt.Sprint("fill", i), 0)
	}
	hits := 0
	for range 8 {
		hits = 0
		for i := range n * 3 / 4 {
			if getOrPut(t, p, fmt.Sprint("loop", i)) {
				hits++
			}
		}
	}
	require.Greater(t, hits, n*3/4*8/10)
}

// Few keys are read often, and most once: the few nearly always hit.
func TestOneTimeKeysKeepFrequentOnes(t *testing.T) {
	t.Parallel()
	_, p := onePartition(t)
	n := fillTo(t, p, 0.9, 300, 0)
	r := rand.New(rand.NewPCG(9, 10))
	hits, reads := 0, 0
	for i := range 40 * n {
		getOrPut(t, p, fmt.Sprint("once", i))
		if getOrPut(t, p, fmt.Sprint("few", r.IntN(n*6/10))) {
			hits++
		}
		if reads++; i == 10*n {
			hits, reads = 0, 0
		}
	}
	require.Greater(t, float64(hits)/float64(reads), 0.95)
}

// A put into a full cache makes room for itself and a little more. With large segments
// and many read items, too, no call sweeps a whole segment.
func TestPutIsBounded(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	p := newCache(t, Options{Bytes: 20 * mib, MaxPartitions: 1}).Partition(0)
	const size = 100
	r := rand.New(rand.NewPCG(11, 12))
	worst, evicted, stored := 0, uint64(0), 0
	for i := range 1_000_000 {
		key := fmt.Sprint("k", r.IntN(900_000))
		if i%4 != 0 {
			for range r.IntN(4) {
				_, _ = get(p, key, 0)
			}
			continue
		}
		moved, evictions, open := p.moved, p.evictions, p.seg.limit
		put(t, p, key, Item{Value: value(size+r.IntN(20), 'x')})
		if p.seg.limit != open {
			continue // the index grew: a segment was emptied for it
		}
		stored++
		worst = max(worst, int(p.moved-moved)+int(p.evictions-evictions)*size)
		evicted = p.evictions
	}
	require.Greater(t, evicted, uint64(stored/8))
	require.Less(t, worst, p.seg.size/4)
}
