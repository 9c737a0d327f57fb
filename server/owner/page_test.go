package owner_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/server/owner"
)

func TestPagesHaveEachVisibleKeyOnce(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		onDisk := map[string]bool{"k:tagged": true, "k:memory": false}
		for i := range 2500 {
			key := fmt.Sprint("k:", i)
			n.Set(key, "v")
			onDisk[key] = true
		}
		n.Set("k:tagged", "v", "kept")
		n.Set("k:bumped", "v", "x")
		n.Set("k:void", "v")
		n.Evict()
		n.Set("k:memory", "v")
		n.Set("k:bumped in memory", "v", "x")
		n.Bump("x")
		n.Void("k:void")
		n.Value("k:7") // now in both tiers
		for key := range onDisk {
			onDisk[key] = n.OnDisk(key)
		}
		require.True(t, onDisk["k:tagged"])

		for _, limit := range []int{300, 5000} {
			got, listed := map[string]bool{}, 0
			for at, end := owner.Position(0), owner.Position(1); at < end; {
				page, err := n.Page(at, []byte("k:"), limit)
				require.NoError(t, err)
				require.LessOrEqual(t, len(page.Keys), limit)
				for _, k := range page.Keys {
					got[string(k.Key)] = k.OnDisk
				}
				at, end, listed = page.Next, owner.EndPosition(uint32(len(page.Shards))), listed+len(page.Keys)
			}
			require.Equal(t, len(onDisk), listed)
			require.Equal(t, onDisk, got)
		}
	})
}

func TestPagesOfDurableKeysAreFullAndHaveEachKeyOnce(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		declare(n)
		var want, got []string
		for i := range 3000 {
			want = append(want, fmt.Sprint("cart:a", i))
			n.Set(want[i], "v")
			n.Set(fmt.Sprint("cart:b", i), "v")
		}
		pages := 0
		for at := owner.Position(0); at < owner.EndPosition(1); pages++ {
			page, err := n.Page(at, []byte("cart:a"), 100)
			require.NoError(t, err)
			for _, k := range page.Keys {
				got = append(got, string(k.Key))
			}
			at = page.Next
		}
		require.ElementsMatch(t, want, got)
		require.Less(t, pages, 40)
	})
}
