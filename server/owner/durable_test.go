package owner_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

func declare(n *ownerlab.Node) {
	n.UseDurable().Assume(shard.Role{Index: 1, Values: 1, Owns: true, Epoch: n.Epoch})
	n.Declare(1, time.Second, shard.Declaration{Changes: 1, Prefixes: shard.Prefixes{"cart:"}, Since: []uint64{1}})
	time.Sleep(time.Second)
}

func TestDeclaringAdoptsOnlyVisiblePlainValues(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		n.Set("cart:disk", "v")
		n.Store("cart:typed", lease.Set, lease.Item{Value: []byte("v"), Flags: reserved.FlagVersion})
		n.Evict()
		n.Store("cart:memory", lease.Set, lease.Item{Value: []byte("v"), Flags: math.MaxUint32})
		n.Set("cart:flushed", "v")
		require.NoError(t, n.FlushPrefix(n.Now(), "cart:fl", 0, nil))
		fill(t, n, "cart:filled", grant(n, "cart:filled"))
		late, version := grant(n, "cart:late"), n.Item("cart:memory").Version

		declare(n)
		require.Len(t, n.Adopted(), 1)
		require.NotEqual(t, lease.Stored, fill(t, n, "cart:late", late))
		require.NoError(t, n.Flush(n.Now(), n.Now(), nil))
		require.EqualValues(t, 2, n.Durable().Usage().Owned[0].Values)
		require.Equal(t, "v", n.Value("cart:disk"))
		require.Equal(t, version, n.Item("cart:memory").Version)
	})
}

// 1 A's delete of its lock fails. 2 B takes the lock. 3 The delete is repeated.
func TestSchedule_D6_ARepeatedDeleteSparesANewerValue(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		declare(n)
		n.Set("cart:older", "v0")
		sent := time.Now()
		time.Sleep(time.Millisecond)
		n.Set("cart:newer", "v1")
		n.Do("cart:older", func(now int64, hash uint64, key []byte) error {
			_, err := n.Touch(now, hash, key, now+int64(time.Hour))
			return err
		})
		repeatDelete(n, sent, "cart:older")
		repeatDelete(n, sent, "cart:newer")
		repetition := owner.Caller{Owner: n.Owner, Flushed: func(shard.ID) bool { return true }}
		require.NoError(t, repetition.FlushPrefix(n.Now(), "cart:", 0, nil))
		require.NoError(t, n.RepeatFlush(n.Now(), 0, "cart:", 0))
		require.Equal(t, "v1", n.Value("cart:older")+n.Value("cart:newer"))
	})
}
