package owner_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
)

// leasedReader keeps the value of a hit.
type leasedReader struct {
	lease.Reader
	value string
}

func (r *leasedReader) ViewValue(_ uint32, value []byte) { r.value = string(value) }

func (r *leasedReader) Answer(a *lease.Answer) {
	if a.Kind == lease.Hit {
		r.value = string(a.Item.Value)
	}
}

// leasedValue returns what an lg with a sign gets. Like the executor, it tries the short way first.
func leasedValue(n *ownerlab.Node, key string, sign uint64) string {
	var r leasedReader
	n.Do(key, func(now int64, hash uint64, key []byte) error {
		if n.PlainLeaseHit(now, hash, key, sign, &r) {
			return nil
		}
		return n.Lease(now, hash, key, lease.Read{Peek: true, Sign: sign, MayChange: true}, &r)
	})
	return r.value
}

// 1 A row is cached under the sign 1. 2 A failover loses it. 3 It goes to disk, to another node or to the next process, before
// or after a reader has named the sign 2. 4 A reader with that sign asks for it.
func TestSchedule_H19_LostRowStaysVoid(t *testing.T) {
	for place, travel := range map[string]func(*testing.T, *ownerlab.Node, *memdisk.Dir) *ownerlab.Node{
		"memory": func(_ *testing.T, n *ownerlab.Node, _ *memdisk.Dir) *ownerlab.Node { return n },
		"disk": func(_ *testing.T, n *ownerlab.Node, _ *memdisk.Dir) *ownerlab.Node {
			n.Evict()
			return n
		},
		"another node": func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) *ownerlab.Node {
			next := ownerlab.Start(t, ownerlab.Options{})
			beginMove(t, n, next).copyAll().finish()
			return next
		},
		"the next process": func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) *ownerlab.Node {
			return ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: n.StopCleanly()}).Serve(n.Epoch+1, nil)
		},
	} {
		for _, isNamedFirst := range []bool{false, true} {
			withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
				n.Set("k", "lost")
				n.Set(reserved.DatabaseKey, "shop")
				require.Equal(t, "lost", leasedValue(n, "k", 1))
				if isNamedFirst {
					require.Empty(t, leasedValue(n, "new", 2))
					n.Set("new", "v0")
				}
				n = travel(t, n, dir)
				require.Equal(t, "lost", n.Value("k"), "%s: a plain value stays", place)
				for _, sign := range []uint64{2, 2, 0} {
					require.Empty(t, leasedValue(n, "k", sign), place)
				}
				require.Equal(t, "shop", leasedValue(n, reserved.DatabaseKey, 2), place)
				if isNamedFirst {
					require.Equal(t, "v0", leasedValue(n, "new", 2), place)
				}
			})
		}
	}
}

// 1 The shard relies on a fence. 2 A failover loses that. 3 A reader names the new sign. 4 A plain store. 5 Another reader gets it
// before the next fence, although the writer from before may still commit.
func TestSchedule_H20_NoHitBeforeTheNewFence(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
		fence := func() {
			token := grant(n, "other")
			require.NoError(t, n.Fence(t.Context(), 0, token))
			n.Void("other")
		}
		leasedValue(n, "k", 1)
		fence()
		n = ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: n.StopCleanly()}).Serve(n.Epoch+1, nil)
		leasedValue(n, "k", 2)
		n.Set("k", "v0")
		require.Empty(t, leasedValue(n, "k", 2))
		require.Equal(t, "v0", n.Value("k"))
		fence()
		require.Equal(t, "v0", leasedValue(n, "k", 2), "a reader's fill would replace a session")
	})
}
