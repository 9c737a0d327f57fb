package owner_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
)

type losses map[owner.Loss]int

// afterTheCopy runs a test with a move that has copied the given keys, with the value v0.
func afterTheCopy(t *testing.T, keys []string, test func(t *testing.T, m *move, lost losses)) {
	bubble.Test(t, func(t *testing.T) {
		lost := make(losses)
		from := ownerlab.Start(t, ownerlab.Options{Lost: func(how owner.Loss, n int) { lost[how] += n }}).Serve(5, nil)
		for _, key := range keys {
			from.Set(key, "v0")
		}
		test(t, beginMove(t, from, ownerlab.Start(t, ownerlab.Options{})).copyAll(), lost)
	})
}

// 1 A copies its values to B, if it has any. 2 A acknowledges a plain store. 3 B becomes the owner.
func TestSchedule_R23_AChangedPlainValueMoves(t *testing.T) {
	for _, copied := range [][]string{nil, {"counter", "flushed:1", "flushed:2"}} {
		afterTheCopy(t, copied, func(t *testing.T, m *move, lost losses) {
			m.from.Set("counter", "v1")
			m.from.Set("flushed:1", "v1")
			require.NoError(t, m.from.FlushPrefix(m.from.Now(), "flushed:", 0, nil))
			m.from.Set("flushed:2", "v1")
			before := m.from.Item("counter")
			m.finish()
			after := m.to.Item("counter")
			require.Equal(t, "v1", string(after.Value))
			require.Equal(t, before.Shown(), after.Shown())
			require.Empty(t, m.to.Value("flushed:1"))
			require.Equal(t, "v1", m.to.Value("flushed:2"))
			require.Empty(t, lost)
		})
	}
}

func TestSchedule_R23_ALateBatchCostsOnlyItsKeys(t *testing.T) {
	for _, arrives := range []bool{false, true} {
		afterTheCopy(t, []string{"unchanged", "small", "large", "largest"}, func(t *testing.T, m *move, lost losses) {
			m.from.Set("small", "v1")
			m.from.Set("medium", strings.Repeat("v", 29_000))
			m.from.Set("large", strings.Repeat("v", 30_000))
			m.from.Set("largest", strings.Repeat("v", 31_000))
			batches := 0
			m.finishWith(func(batch []byte) error {
				batches++
				if batches == 1 {
					return m.deliver(batch)
				}
				if arrives {
					require.NoError(t, m.deliver(batch))
				}
				return errors.New("no reply")
			})
			require.Equal(t, "v0", m.to.Value("unchanged"))
			require.Equal(t, "v1", m.to.Value("small"))
			require.Len(t, m.to.Value("large"), 30_000)
			require.Empty(t, m.to.Value("largest"))
			require.Equal(t, losses{owner.Late: 1}, lost)
		})
	}
}

func TestACopyCatchesUpBeforeTheShardCloses(t *testing.T) {
	withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
		m := beginMove(t, a, b)
		for i := range 2000 {
			m.from.Void(fmt.Sprint(i))
		}
		m.copyAll()
		h, _ := m.from.Leave(0, m.from.Epoch)
		require.Positive(t, h.Batches)
		require.Empty(t, h.Changed)
	})
}

func TestOnlyACompletedMoveCountsItsLoss(t *testing.T) {
	for _, cancelled := range []bool{false, true} {
		afterTheCopy(t, []string{"k"}, func(t *testing.T, m *move, lost losses) {
			require.NoError(t, m.from.Flush(m.from.Now(), 0, nil))
			m.from.Set("k", "v1")
			if !cancelled {
				m.finish()
				require.Equal(t, losses{owner.ByFlush: 1}, lost)
				return
			}
			m.from.Leave(0, m.from.Epoch)
			m.from.Raise(0, m.from.Epoch+1)
			require.Equal(t, "v1", m.from.Value("k"))
			require.Empty(t, lost)
		})
	}
}

// 1 B takes a batch. 2 A pauses, for its rate or its disk. 3 A sends a lock whose time is shorter than that pause.
func TestSchedule_H14f_APauseChangesNoExpiry(t *testing.T) {
	const ttl = 2 * time.Second
	for batch, size := range map[string]int{"first": 1, "later": 1, "last": 30_000} {
		withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
			m := beginMove(t, a, b)
			if batch != "first" {
				time.Sleep(time.Second)
				m.copyAll()
			}
			time.Sleep(3 * time.Second)
			locks := []string{"a", "b", "c"} // large ones need two batches
			for _, key := range locks {
				a.Store(key, lease.Set, lease.Item{Value: make([]byte, size), Expires: a.Now() + int64(ttl)})
			}
			if batch != "last" {
				m.copyAll()
			}
			m.finish()
			for _, key := range locks {
				require.InDelta(t, ttl, b.Item(key).Expires-b.Now(), float64(time.Millisecond), "%s batch", batch)
			}
		})
	}
}

func TestAStopCountsTheLossOfItsLastMove(t *testing.T) {
	afterTheCopy(t, []string{"k"}, func(t *testing.T, m *move, lost losses) {
		m.values.Undelivered()
		m.from.Leave(0, m.from.Epoch)
		for range 2 {
			require.NoError(t, m.from.Stop(t.Context()))
		}
		m.from.Close(0)
		require.Equal(t, losses{owner.CutShort: 1}, lost)
	})
}
