package owner_test

import (
	"math"
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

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

// A durable value lies in a page with many others, so a reference to it would keep them all.
func TestNoCommandKeepsADeletedValueInMemory(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		declare(n)
		for name, command := range map[string]func(now int64, hash uint64, key []byte) error{
			"get": func(int64, uint64, []byte) error { n.Value("cart:1"); return nil },
			"edit": func(now int64, hash uint64, key []byte) error {
				_, err := n.Edit(now, hash, key, keeping{})
				return err
			},
			"meta": func(now int64, hash uint64, key []byte) error {
				_, err := n.Meta(now, hash, key, lease.Meta{}, keeping{})
				return err
			},
		} {
			n.Set("cart:1", strings.Repeat("v", 40_000)) // it has its own allocation
			it, _ := n.Durable().Shard(0).Look([]byte("cart:1"), n.Now())
			memory := weak.Make(&it.Value[0])
			n.Do("cart:1", command)
			n.Void("cart:1")
			runtime.GC()
			require.Nil(t, memory.Value(), name)
		}
	})
}

// keeping looks at a value, and leaves it.
type keeping struct{}

func (keeping) Edit(*lease.Current) lease.Edit { return lease.Edit{} }
func (keeping) ViewMeta(*lease.MetaView)       {}
