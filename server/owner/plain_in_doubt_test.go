package owner_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
)

// 1 A plain client stores a session under the shard's doubt. 2 The shard moves, or the node restarts. 3 Another session is stored.
// 4 The fence. Both sessions must be there.
func TestSchedule_H16_ValuesStoredInDoubtStay(t *testing.T) {
	doubt := lease.Handover{DoubtBelow: lease.FirstToken(5)}
	changes := map[string]func(*testing.T, *ownerlab.Node) *ownerlab.Node{
		"none": func(_ *testing.T, n *ownerlab.Node) *ownerlab.Node { return n },
		"move": func(t *testing.T, n *ownerlab.Node) *ownerlab.Node {
			m := beginMove(t, n, ownerlab.Start(t, ownerlab.Options{}))
			m.copyAll().finish()
			return m.to
		},
		"restart": func(t *testing.T, n *ownerlab.Node) *ownerlab.Node {
			return ownerlab.Start(t, ownerlab.Options{Saved: n.StopCleanly()}).Serve(6, &doubt)
		},
	}
	for name, change := range changes {
		bubble.Test(t, func(t *testing.T) {
			n := ownerlab.Start(t, ownerlab.Options{}).Serve(5, &doubt)
			n.Set("ann", "v0")
			n = change(t, n)
			require.Equal(t, "v0", n.Value("ann"), name)
			n.Set("bob", "v1")
			require.NoError(t, n.Fence(t.Context(), 0, lease.FirstToken(5)))
			require.Equal(t, "v0", n.Value("ann"), name)
			require.Equal(t, "v1", n.Value("bob"), name)
		})
	}
}
