//go:build !race

// One goroutine and millions of records: the race detector would see nothing, slowly.

package memory

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// crowded makes a partition with segments of tens of thousands of tiny records, and a
// count of the records that calls move or drop: each of these computes a hash.
func crowded(t *testing.T) (c *Cache, p *Partition, hashes *int) {
	c = newCache(t, Options{Bytes: 24 * mib, MaxPartitions: 1, Reserve: 48 * mib})
	p, hashes = c.Partition(0), new(int)
	p.hashOf = func(key []byte) uint64 { *hashes++; return shard.Hash(key) }
	require.Greater(t, p.seg.size, 20_000*(fixedHeader+8))
	return c, p, hashes
}

// workPerPut is how many records one put may move or drop: those of a piece of emptying,
// those evicted to make room, and the read ones that move before these are evicted.
const workPerPut = 256 + 1024

// tiny stores numbered items without a value, and reads some of them. It returns the most
// records that one put moved or dropped, and how many puts left a segment half empty.
func tiny(t *testing.T, p *Partition, hashes *int, from, to, readEvery int) (worst, halves int) {
	for i := from; i < to; i++ {
		key := fmt.Sprintf("%08d", i)
		*hashes = 0
		if err := p.Put(shard.Hash([]byte(key)), []byte(key), Item{}); err != nil {
			require.NoError(t, err)
		}
		worst = max(worst, *hashes)
		if p.seg.emptying >= 0 {
			halves++
		}
		if readEvery > 0 && i%readEvery == 0 {
			_, _ = get(p, key, 0)
		}
	}
	return worst, halves
}

// The index and the traces grow into segments of tiny records; no put empties a whole one.
func TestIndexGrowsInPieces(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	for _, readEvery := range []int{0, 1, 3} {
		t.Run(fmt.Sprint("read every ", readEvery), func(t *testing.T) {
			_, p, hashes := crowded(t)
			worst, halves := tiny(t, p, hashes, 0, 1_100_000, readEvery)
			require.Greater(t, p.ofTables, 3*p.seg.size)
			require.NotEmpty(t, p.seg.returned)
			require.LessOrEqual(t, p.seg.opened(), p.seg.limit, "emptying ends")
			t.Log("the most records in a put:", worst)
			require.Greater(t, halves, 100)
			require.LessOrEqual(t, worst, workPerPut)
		})
	}
}

// No call under the lock empties a whole segment. Puts between the calls work as usual,
// and empty pieces, too.
func TestResizeInPieces(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	for _, readEvery := range []int{0, 1, 3} {
		t.Run(fmt.Sprint("read every ", readEvery), func(t *testing.T) {
			c, p, hashes := crowded(t)
			tiny(t, p, hashes, 0, 800_000, readEvery)
			m := &model{c: c, p: p, items: map[string]Item{}, now: 1}
			worst, next, halves := 0, 800_000, 0
			require.NoError(t, c.Resize(14*mib, func(_ int, f func(*Partition)) error {
				*hashes = 0
				f(p)
				worst = max(worst, *hashes)
				if v := p.seg.emptying; v >= 0 {
					halves++
					if halves%50 == 0 {
						require.NoError(t, m.check())
					}
				}
				inPuts, _ := tiny(t, p, hashes, next, next+2, readEvery)
				worst = max(worst, inPuts)
				next += 2
				return nil
			}))
			require.LessOrEqual(t, c.Stats().Used, int64(14*mib))
			require.Greater(t, halves, 10)
			require.NoError(t, m.check())
			t.Log("the most records in a call:", worst)
			require.LessOrEqual(t, worst, workPerPut)
		})
	}
}

// The rest of a segment that is being emptied may be deleted, or the budget may grow: then
// it is a normal segment again.
func TestEmptyingIsInterrupted(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	start := func() (m *model, left []string) {
		c, p, hashes := crowded(t)
		tiny(t, p, hashes, 0, 500_000, 0)
		require.Greater(t, p.seg.limit, 10)
		p.seg.limit = 7
		c.pool.free.Store(0)
		require.NoError(t, p.keepToShare())
		v := p.seg.emptying
		require.GreaterOrEqual(t, v, 0)
		p.eachRecord(v, func(_ int, r record) bool {
			if r[0]&isDead == 0 {
				left = append(left, string(r.key()))
			}
			return true
		})
		require.Greater(t, len(left), 10_000)
		m = &model{c: c, p: p, items: map[string]Item{}, now: 1}
		require.NoError(t, m.check())
		return m, left
	}
	t.Run("deleted", func(t *testing.T) {
		m, left := start()
		for _, key := range left {
			require.True(t, m.p.Delete(shard.Hash([]byte(key)), []byte(key)))
		}
		require.Negative(t, m.p.seg.emptying)
		require.NotEmpty(t, m.p.seg.free)
		require.NoError(t, m.check())
	})
	t.Run("not needed any more", func(t *testing.T) {
		m, left := start()
		m.p.seg.limit = m.p.seg.opened() + 1
		put(t, m.p, "other", Item{})
		require.Negative(t, m.p.seg.emptying)
		require.NoError(t, m.check())
		for _, key := range left {
			_, ok := peek(m.p, key, 0)
			require.True(t, ok)
		}
	})
	t.Run("by puts alone", func(t *testing.T) {
		m, _ := start()
		for i := 0; m.p.seg.opened() > m.p.seg.limit; i++ {
			put(t, m.p, fmt.Sprint("other", i), Item{})
			require.Less(t, i, 20_000)
		}
		require.NoError(t, m.check())
	})
}
