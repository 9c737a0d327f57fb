package durable

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

func TestGapsStaySmallWhateverSizesComeAndGo(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.memory.Store(1 << 30)
		b.memory.Store(1 << 30)
		rng, kept := rand.New(rand.NewPCG(1, 2)), make(map[string]string)
		for _, size := range []int{300, 1500, 9000, 30_000, 40_000} {
			var keys []string
			for i := range min(3000, 4<<20/size) {
				key := fmt.Sprint("cart:", size, ":", i)
				keys, kept[key] = append(keys, key), key+strings.Repeat("x", size)
				a.set(key, kept[key])
			}
			for _, key := range keys {
				if rng.IntN(10) > 0 {
					a.delete(key)
					delete(kept, key)
				}
			}
			synctest.Wait()
			for _, n := range []*node{a, b} {
				require.Less(t, n.room.pages.gaps.Load(), n.Usage().Used/3+3*pageBytes)
				require.GreaterOrEqual(t, n.room.reserved.Load(), n.Usage().Used+n.room.pages.gaps.Load())
			}
		}
		for key, value := range kept {
			require.Equal(t, []string{value, value}, []string{a.value(key), b.value(key)})
		}
		b.Assume(shard.Role{Index: 100})
		require.Zero(t, b.Usage().Used)
		require.EqualValues(t, pageBytes, b.room.pages.gaps.Load(), "only the current page is left")
	})
}
