//go:build !race

// One goroutine: the race detector would see nothing, slowly.

package memory

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// Values are staged while other calls store, read, delete and evict. PutStaged finds the copy, or
// does without it, and all sums stay right.
func TestStagedValues(t *testing.T) {
	process.NeedsTime(t)
	const largest = 3 * LargeValue
	r := rand.New(rand.NewPCG(1, 2))
	m := newModel(t, Options{Bytes: 64 << 20, MaxItem: largest, MaxPartitions: 1})
	adopted := 0
	for id := range uint64(60) {
		m.now += TimeStep
		it := m.randomItem(r, id, 3*largest/4)
		it.Value = make([]byte, LargeValue+r.IntN(largest-LargeValue+1))
		for i := 0; i < len(it.Value); i += 1 + r.IntN(5000) {
			it.Value[i] = byte(r.Uint32())
		}
		s := &Staged{ID: id + 1, Value: it.Value}
		for more := true; more; {
			more = m.p.Stage(s, m.now)
			for range r.IntN(40) {
				key := fmt.Sprint("k", r.IntN(3000))
				other := m.randomItem(r, id, 20_000)
				switch r.IntN(6) {
				case 0:
					require.NoError(t, m.get(key, true))
				case 1:
					require.NoError(t, m.delete(key))
				case 2:
					require.NoError(t, m.update(key, other))
				default:
					require.NoError(t, m.put(key, other))
				}
			}
		}
		require.NoError(t, m.each())
		require.NoError(t, m.check())
		if r.IntN(8) > 0 {
			moved := m.p.live
			it.Stored, it.Accessed = m.now, m.now
			key := fmt.Sprint("large", r.IntN(5))
			require.NoError(t, m.p.PutStaged(m.p.hashOf([]byte(key)), []byte(key), it, s))
			m.items[key] = it
			if m.p.live <= moved {
				adopted++
			}
			require.NoError(t, m.get(key, false))
		}
		m.p.Unstage(s)
		require.NoError(t, m.each())
		require.NoError(t, m.check())
	}
	require.Greater(t, adopted, 30, "most copies are not lost")
	for i := range m.p.seg.all[:m.p.seg.fresh] {
		m.p.eachRecord(i, func(_ int, r record) bool {
			require.True(t, r[0]&isDead != 0 || !r.staged(), "a copy is left")
			return true
		})
	}
}

// However full the partition is, one step passes few records and copies few bytes.
func TestStagingIsDoneInSteps(t *testing.T) {
	process.NeedsTime(t)
	const size = 16 << 20
	m := newModel(t, Options{Bytes: 160 << 20, MaxItem: size, MaxPartitions: 1})
	put := func(i int) {
		key := fmt.Appendf(nil, "small%d", i)
		require.NoError(t, m.p.Put(m.p.hashOf(key), key, Item{Version: 1, Stored: m.now, Value: make([]byte, 400)}))
	}
	n := 0
	for ; m.p.evictions == 0; n++ {
		put(n)
	}
	s := &Staged{ID: 1, Value: make([]byte, size)}
	for steps := 0; ; steps++ {
		require.Less(t, steps, 1000)
		items, copied := m.p.items, s.copied
		more := m.p.Stage(s, m.now)
		require.Less(t, items-m.p.items, 3*pieceRecords)
		require.LessOrEqual(t, s.copied-copied, stagedStep)
		if !more {
			break
		}
		put(n + steps)
	}
	require.Equal(t, size, s.copied)
	it := Item{Version: 1, Stored: m.now, Accessed: m.now, Value: s.Value}
	require.NoError(t, m.p.PutStaged(m.p.hashOf([]byte("large")), []byte("large"), it, s))
	require.NoError(t, m.check())
	_, ok := m.p.Peek(m.p.hashOf([]byte("large")), []byte("large"), m.now)
	require.True(t, ok)
}
