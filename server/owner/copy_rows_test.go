package owner_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/server/owner"
)

// amidTheRows runs a test with a move that has begun to read the disk. The rows of k and of other are the last ones.
func amidTheRows(t *testing.T, test func(t *testing.T, m *move, dir *memdisk.Dir)) {
	withTier(t, func(t *testing.T, a *ownerlab.Node, dir *memdisk.Dir) {
		a.Set("k", "v0")
		a.Set("other", "v0")
		a.Evict()
		a.Evict()
		time.Sleep(5 * time.Second)
		m := beginMove(t, a, ownerlab.Start(t, ownerlab.Options{Dir: new(memdisk.Dir), Size: 64 << 20}))
		for a.Tier.Stats().Reads < 40 {
			require.True(t, m.step())
		}
		test(t, m, dir)
	})
}

// fillers is the number of values that amidTheRows has stored to evict others.
const fillers = 160

func TestAMoveFollowsCompactedRows(t *testing.T) {
	amidTheRows(t, func(t *testing.T, m *move, _ *memdisk.Dir) {
		for i := range fillers {
			m.from.Void(fmt.Sprint("filler", i+1))
		}
		for i := 0; m.from.Tier.Stats().Compactions < 3; i++ {
			require.Less(t, i, 2000)
			m.from.Set(fmt.Sprint(i%150), strings.Repeat("c", 8<<10))
		}
		m.from.Void("other")
		m.copyAll().finish()
		require.Equal(t, "v0", m.to.Value("k"))
		require.Empty(t, m.to.Value("other"))
	})
}

func TestAMoveRepeatsALateRead(t *testing.T) {
	amidTheRows(t, func(t *testing.T, m *move, dir *memdisk.Dir) {
		end := time.Now().Add(1200 * time.Millisecond)
		dir.Before(func(string) error {
			time.Sleep(time.Until(end))
			return nil
		})
		m.copyAll().finish()
		time.Sleep(time.Until(end))
		require.Positive(t, m.from.Tier.Stats().Timeouts)
		for i := range fillers {
			require.NotEmpty(t, m.to.Value(fmt.Sprint("filler", i+1)), i)
		}
	})
}

func TestAMoveEndsAlthoughCompactionsAreFaster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		lost := make(losses)
		count := func(how owner.Loss, n int) { lost[how] += n }
		a := ownerlab.Start(t, ownerlab.Options{Dir: new(memdisk.Dir), Lost: count}).Serve(5, nil)
		value := strings.Repeat("v", 8<<10)
		otherShard := a.Tier.NewIndex()
		overwrite := func(times int) {
			for range times {
				otherShard.Delete(0)
				otherShard.Admit(0, true, []byte{255}, []byte(value))
				time.Sleep(time.Millisecond)
			}
		}
		for i := range 170 {
			a.Set(fmt.Sprint("cold", i), value)
			overwrite(4)
		}
		m := beginMove(t, a, ownerlab.Start(t, ownerlab.Options{}))
		for steps := 0; m.step(); steps++ {
			require.Less(t, steps, 300)
			overwrite(40)
		}
		m.finish()
		require.Equal(t, losses{owner.CutShort: 1}, lost)
	})
}
