package owner_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// productRules follows product:{id:int}, and the tables of the connector.
type productRules struct{}

func (productRules) Covers(key []byte) bool { return string(key) == "product:1" }
func (productRules) Follows(key []byte) bool {
	return bytes.HasPrefix(key, []byte("product:")) || bytes.HasPrefix(key, []byte(reserved.MarkerPrefix))
}

// 1 The node stops. 2 A writer's delete fails, and it does not repeat that. 3 The node starts, and must not have the value.
func TestSchedule_R40_ARestartKeepsOnlyGuardedValues(t *testing.T) {
	const typed = 1 << 20
	withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
		fill := func(key string, flags uint32) {
			item := lease.Item{Value: []byte("v"), Flags: flags}
			reason, err := n.Fill(n.Now(), shard.Hash([]byte(key)), []byte(key), grant(n, key), item, false)
			require.NoError(t, err)
			require.Equal(t, lease.Stored, reason)
		}
		fill("on-disk:1", typed)
		n.Evict()
		guarded := []string{"product:1", "sql:public.product:", reserved.AnnouncementKey, reserved.DatabaseKey}
		fill("typed:1", typed) // its program may stop together with the node
		for _, key := range guarded {
			fill(key, 0)
		}
		others := []string{"on-disk:1", "typed:1", "filled:1", "session:ann", "product:1:views"}
		fill("filled:1", 0)
		n.Set("session:ann", "v")
		n.Set("product:1:views", "v")
		n = ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: n.StopCleanly()}).Serve(n.Epoch+1, nil) // as with --warm-restart
		require.Equal(t, "v", n.Value("typed:1"))

		for restart := range 2 {
			n.Rules = productRules{}
			n = ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: n.StopCleanly(), OnlyGuarded: true}).Serve(n.Epoch+1, nil)
			for _, key := range guarded {
				require.Equal(t, "v", n.Value(key), fmt.Sprint(key, " after restart ", restart))
			}
			for _, key := range others {
				require.Empty(t, n.Value(key), key)
			}
		}
	})
}
