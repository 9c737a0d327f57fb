package memory

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// weighted is a cache whose partitions get keys in proportion to their weights.
type weighted struct {
	*Cache
	t       *testing.T
	random  *rand.Rand
	lottery []int // each partition as often as its weight
	stored  int
	crowded bool
}

func newWeighted(t *testing.T, o Options) *weighted {
	w := &weighted{Cache: newCache(t, o), t: t, random: rand.New(rand.NewPCG(1, 2))}
	w.OnCrowded(func() { w.crowded = true })
	for i := range w.Partitions() {
		w.lottery = append(w.lottery, i)
	}
	return w
}

// weigh sets the weights of the first partitions, and 0 for the others.
func (w *weighted) weigh(weights ...int) {
	w.lottery = nil
	for i := range w.Partitions() {
		weight := 0
		if i < len(weights) {
			weight = weights[i]
		}
		w.Partition(i).SetWeight(weight)
		for range weight {
			w.lottery = append(w.lottery, i)
		}
	}
	w.balance()
}

func (w *weighted) balance() {
	w.crowded = false
	require.NoError(w.t, w.Balance(func(i int, f func(*Partition)) error { f(w.Partition(i)); return nil }))
	require.NoError(w.t, checkShares(w.Cache))
}

func (w *weighted) draw() int { return w.lottery[w.random.IntN(len(w.lottery))] }

func (w *weighted) put(v []byte) {
	put(w.t, w.Partition(w.draw()), fmt.Sprint("k", w.stored), Item{Value: v})
	if w.stored++; w.crowded {
		w.balance()
	}
}

// fill stores values until the next eviction, and returns the part of the budget that records take then.
func (w *weighted) fill(size int) float64 {
	for v, before := value(size, 'x'), w.Stats().Evictions; w.Stats().Evictions == before; {
		w.put(v)
	}
	return float64(w.Stats().Bytes) / float64(w.Stats().Limit)
}

// remove deletes about so many per cent of a partition's items.
func (w *weighted) remove(partition, percent int) {
	p := w.Partition(partition)
	for i := range w.stored {
		if key := fmt.Append(nil, "k", i); w.random.IntN(100) < percent {
			p.Delete(p.hashOf(key), key)
		}
	}
}

// The store of a node with --memory 64MiB has four partitions of eleven segments.
const smallNode = 47*mib + 700*kib

func TestWholeBudgetIsUsedWhateverTheWeights(t *testing.T) {
	for _, weights := range [][]int{{1, 1, 1, 1}, {1}, {0, 0, 1, 1}, {253, 1, 1, 1}, {10, 30, 60, 156}} {
		t.Run(fmt.Sprint(weights), func(t *testing.T) {
			w := newWeighted(t, Options{Bytes: smallNode})
			w.weigh(weights...)
			require.Greater(t, w.fill(10_000), 0.88)
		})
	}
	t.Run("wrong weights", func(t *testing.T) {
		w := newWeighted(t, Options{Bytes: smallNode})
		w.lottery = []int{0, 0, 0, 0, 0, 0, 1, 2}
		require.Greater(t, w.fill(10_000), 0.88)
	})
	t.Run("one of many partitions", func(t *testing.T) {
		w := newWeighted(t, Options{Bytes: 300 * mib, Reserve: 8 * 300 * mib})
		require.Equal(t, 16, w.Partitions())
		w.weigh(1)
		require.Greater(t, w.fill(50_000), 0.88)
	})
}

func TestSmallLargestItemCostsNoMemory(t *testing.T) {
	for _, size := range []int{1000, 10_000, 40_000} {
		usual := newWeighted(t, Options{Bytes: smallNode}).fill(size)
		require.Greater(t, newWeighted(t, Options{Bytes: smallNode, MaxItem: 64 * kib}).fill(size), 0.98*usual, size)
	}
}

// Keys leave a partition, and leave holes in all its segments. Others get that memory before anything is evicted.
func TestBalanceCompactsWithoutEvicting(t *testing.T) {
	for _, size := range []int{1000, 10_000, 300_000} {
		w := newWeighted(t, Options{Bytes: smallNode})
		w.weigh(10)
		full := w.fill(size)
		w.remove(0, 60)
		before := w.Stats()
		w.weigh(4, 2, 2, 2)
		require.Equal(t, before.Items, w.Stats().Items, size)
		w.lottery = []int{1, 2, 3}
		require.Greater(t, w.fill(size), 0.9*full, size)
	}
}

// Each queue of a partition has just begun a segment. Together they can spare one, also if one of them is empty again.
func TestBalanceTakesTheRoomOfSegmentsThatAreBeingFilled(t *testing.T) {
	for _, emptied := range []bool{false, true} {
		w := newWeighted(t, Options{Bytes: 12 * mib, MaxItem: 64 * kib})
		p, v := w.Partition(0), value(8*kib, 'v')
		for i := 0; p.seg.opened() < 5; i++ {
			put(t, p, fmt.Sprint("cold", i), Item{Value: v})
		}
		hot := []byte("hot")
		require.NoError(t, p.Restore(p.hashOf(hot), hot, Item{Value: v}, 0, true))
		if emptied {
			p.Delete(p.hashOf(hot), hot)
		}
		require.Equal(t, 6, p.seg.limit)
		for i := 0; !w.pool.low(); i++ {
			put(t, w.Partition(1), fmt.Sprint("other", i), Item{Value: v})
		}
		items := w.Stats().Items
		w.balance()
		require.Equal(t, 5, p.seg.limit, emptied)
		require.Equal(t, items, w.Stats().Items, emptied)
		require.NoError(t, (&model{c: w.Cache, p: p}).check())
	}
}

// Each segment has one large value and many small ones. The gaps add up to more than a segment, but no large value fits into one.
func TestBalanceCountsOnlyGapsThatTheRecordsFitInto(t *testing.T) {
	for _, large := range []int{550 * kib, 700 * kib} {
		for _, small := range []int{60, 160, 260} {
			w := newWeighted(t, Options{Bytes: smallNode})
			for i := range 5 {
				put(t, w.Partition(0), fmt.Sprint("large", i), Item{Value: value(large, 'l')})
				for j := range small {
					put(t, w.Partition(0), fmt.Sprint("small", i, "-", j), Item{Value: value(kib, 's')})
				}
			}
			for i, v := 0, value(8*kib, 'v'); !w.pool.low(); i++ {
				put(t, w.Partition(1), fmt.Sprint("other", i), Item{Value: v})
			}
			w.balance()
			require.Zero(t, w.Stats().Evictions, "%d bytes and %d small values", large, small)
		}
	}
}

func TestFullCacheFollowsNewWeights(t *testing.T) {
	w := newWeighted(t, Options{Bytes: smallNode})
	w.weigh(1)
	w.fill(10_000)
	items := w.Stats().Items
	w.weigh(1, 1, 2)
	require.Equal(t, items, w.Stats().Items, "a partition that has not asked gets nothing by eviction")
	v := value(10_000, 'x')
	for range 2 * items {
		w.put(v)
	}
	for i, part := range []float64{0.25, 0.25, 0.5, 0} {
		require.InDelta(t, part*smallNode, w.Partition(i).live, 2*mib, "partition %d", i)
	}
	shares := [3]int{w.Partition(0).seg.limit, w.Partition(1).seg.limit, w.Partition(2).seg.limit}
	for range items {
		w.put(v)
		require.Equal(t, shares, [3]int{w.Partition(0).seg.limit, w.Partition(1).seg.limit, w.Partition(2).seg.limit}, "it has come to rest")
	}
}

// Shards leave and others arrive, as in a rolling restart. A Put would evict once the partitions are 7/8 full.
func TestRestoreFillsHolesBeforeItEvicts(t *testing.T) {
	w := newWeighted(t, Options{Bytes: smallNode})
	w.fill(1000)
	full := w.Stats()
	for i := range w.Partitions() {
		w.remove(i, 33)
	}
	for i, v := 0, value(1000, 'y'); w.Stats().Items < full.Items*94/100; i++ {
		p, key := w.Partition(w.draw()), fmt.Append(nil, "moved", i)
		require.NoError(t, p.Restore(p.hashOf(key), key, Item{Value: v}, 0, i%2 == 0))
	}
	require.Equal(t, full.Evictions, w.Stats().Evictions)
}

func TestPartitionWithoutKeysReturnsItsIndex(t *testing.T) {
	process.NeedsTime(t)
	w := newWeighted(t, Options{Bytes: 8 * mib, MaxItem: kib})
	empty := w.Stats().Index
	w.weigh(1)
	w.fill(1)
	require.Greater(t, w.Stats().Index, empty+mib)
	w.remove(0, 100)
	w.weigh(0, 1)
	require.Equal(t, empty, w.Stats().Index)
}

// 1 The pool is empty, and a partition has one segment. 2 A large value begins to empty that. 3 A put needs room.
func TestPutWhileTheOnlySegmentIsEmptied(t *testing.T) {
	w := newWeighted(t, Options{Bytes: 40 * mib, MaxItem: LargeValue})
	w.weigh(1)
	w.fill(100_000)
	p := w.Partition(1)
	for i := range 1500 {
		put(t, p, fmt.Sprint("small", i), Item{Value: value(1000, 's')})
	}
	large := &Staged{ID: 1, Value: value(LargeValue, 'l')}
	require.True(t, p.Stage(large, 0))
	require.Equal(t, [2]int{1, 0}, [2]int{p.seg.limit, p.seg.emptying})
	for i := 0; p.Stage(large, 0); i++ {
		put(t, p, fmt.Sprint("between", i), Item{Value: value(1000, 'b')})
		require.Less(t, i, 100)
	}
	require.NoError(t, p.PutStaged(p.hashOf([]byte("large")), []byte("large"), Item{Value: large.Value}, large))
	p.Unstage(large)
	it, _ := get(p, "large", 0)
	require.Equal(t, large.Value, it.Value)
	require.NoError(t, (&model{c: w.Cache, p: p}).check())
}

// Random weights, budgets and items, in partitions that have as little as one segment.
func TestModelWithBalance(t *testing.T) {
	process.NeedsTime(t)
	for seed := range uint64(4) {
		const largest = 30_000
		w := newWeighted(t, Options{Bytes: 2200 * kib, MaxItem: largest, Reserve: 8 * mib})
		require.Equal(t, 4, w.Partitions())
		w.random = rand.New(rand.NewPCG(seed, 3))
		r := w.random
		var models [4]*model
		for i := range models {
			models[i] = &model{c: w.Cache, p: w.Partition(i), items: map[string]Item{}, now: 1}
		}
		for step := range uint64(20_000) {
			m, key := models[w.draw()], fmt.Sprint("k", r.IntN(9000))
			var err error
			switch it := m.randomItem(r, step, largest); r.IntN(8) {
			case 0:
				err = m.delete(key)
			case 1, 2:
				err = m.get(key, true)
			case 3:
				m.items[key] = it
				err = m.p.Restore(m.p.hashOf([]byte(key)), []byte(key), it, m.now, r.IntN(2) == 0)
			default:
				if seed%2 == 0 { // the index grows
					it.Value, it.Tags = it.Value[:min(len(it.Value), 8)], nil
				}
				err = m.put(key, it)
			}
			require.NoError(t, err, "seed %d, step %d", seed, step)
			switch {
			case step%1900 == 0:
				require.NoError(t, w.Resize(1600*kib+r.Int64N(2*mib), func(i int, f func(*Partition)) error { f(w.Partition(i)); return nil }))
			case step%700 == 0:
				w.weigh(1+r.IntN(20), r.IntN(3), r.IntN(2)*20, r.IntN(2))
			case step%100 == 0:
				w.balance()
				require.NoError(t, m.check(), "seed %d, step %d", seed, step)
			}
		}
		for _, m := range models {
			require.NoError(t, m.each(), "seed %d", seed)
		}
	}
}

// Each partition has been full, so the pool is empty. Shards leave and arrive until the store is 92 % full, again and again.
// By chance some partitions get more than their fair share, and others have room.
func TestShardsArriveWithoutALoss(t *testing.T) {
	for seed := range uint64(6) {
		w := newWeighted(t, Options{Bytes: 12 * mib, MaxItem: 64 * kib})
		w.random = rand.New(rand.NewPCG(seed, 4))
		const size, shards = 8 * kib, 128
		w.fill(size)
		full, v := w.Stats(), value(size, 'v')
		for i := range w.Partitions() {
			w.remove(i, 100)
		}
		var keys [shards][][]byte
		weights := make([]int, w.Partitions())
		for round := range 6 {
			for _, s := range w.random.Perm(shards) {
				p := w.Partition(s % len(weights))
				switch {
				case round%2 == 0 && keys[s] == nil:
					weights[s%len(weights)]++
					w.weigh(weights...)
					for i := range (int(full.Items)*92/100+s)/shards - 4 + w.random.IntN(9) {
						key := fmt.Append(nil, "shard", s, "-", i)
						keys[s] = append(keys[s], key)
						require.NoError(t, p.Restore(p.hashOf(key), key, Item{Value: v}, 0, w.random.IntN(2) == 0))
					}
				case round%2 == 1 && w.random.IntN(3) == 0:
					for _, key := range keys[s] {
						p.Delete(p.hashOf(key), key)
					}
					keys[s] = nil
					weights[s%len(weights)]--
					w.weigh(weights...)
				}
			}
		}
		assert.Equal(t, full.Evictions, w.Stats().Evictions, "seed %d", seed)
	}
}
