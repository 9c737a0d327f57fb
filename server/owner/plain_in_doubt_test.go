package owner_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
)

// 1 A plain client stores v0 under the shard's doubt. 2 The shard moves, or the node restarts. 3 The next tenure would not
// flush at its fence, and so must not have v0.
func TestSchedule_H16_ValuesStoredInDoubtDoNotLeave(t *testing.T) {
	inDoubt := func(t *testing.T) *ownerlab.Node {
		return ownerlab.Start(t, ownerlab.Options{}).Serve(5, &lease.Handover{DoubtBelow: lease.FirstToken(5)})
	}
	fenced := func(t *testing.T, n *ownerlab.Node) *ownerlab.Node {
		require.NoError(t, n.Fence(t.Context(), 0, lease.FirstToken(5)))
		return n
	}
	bubble.Test(t, func(t *testing.T) {
		n := inDoubt(t)
		n.Set("k", "v0")
		require.Equal(t, "v0", n.Value("k"))
		require.Nil(t, n.Copy(0, 5))
		n = ownerlab.Start(t, ownerlab.Options{Saved: n.StopCleanly()}).Serve(6, nil)
		require.Empty(t, n.Value("k"))
	})
	bubble.Test(t, func(t *testing.T) {
		m := beginMove(t, inDoubt(t), ownerlab.Start(t, ownerlab.Options{}))
		m.from.Set("k", "v0")
		m.copyAll().finish()
		require.Empty(t, fenced(t, m.to).Value("k"), "the move began before the store")
	})
	bubble.Test(t, func(t *testing.T) {
		n := inDoubt(t)
		n.Set("k", "v0")
		fenced(t, n).Set("later", "v1")
		m := beginMove(t, n, ownerlab.Start(t, ownerlab.Options{}))
		m.copyAll().finish()
		require.Empty(t, m.to.Value("k"))
		require.Equal(t, "v1", m.to.Value("later"))
	})
}
