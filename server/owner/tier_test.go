package owner_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
)

// withTier runs a test in virtual time, with a node that has a tier and serves in epoch 5.
func withTier(t *testing.T, test func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir)) {
	bubble.Test(t, func(t *testing.T) {
		dir := new(memdisk.Dir)
		test(t, ownerlab.Start(t, ownerlab.Options{Dir: dir}).Serve(5, nil), dir)
	})
}

func TestValuesComeBackFromDisk(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		n.Store("k", lease.Set, lease.Item{Value: []byte("v0"), Flags: 7, CAS: 99, Expires: n.Now() + int64(time.Hour)})
		n.Store("brief", lease.Set, lease.Item{Value: []byte("v0"), Expires: n.Now() + int64(time.Minute)})
		n.Evict()
		time.Sleep(time.Minute)
		require.True(t, n.OnDisk("k"))
		it := n.Item("k")
		require.Equal(t, []any{"v0", uint32(7), uint64(99)}, []any{string(it.Value), it.Flags, it.Shown()})
		require.InDelta(t, 59*time.Minute, it.Expires-n.Now(), float64(time.Second))
		require.False(t, n.OnDisk("k"))
		require.Empty(t, n.Value("brief"))
		require.EqualValues(t, 1, n.Counts().DiskHits)
	})
}

func TestMissesAndInvalidationsSpareTheDisk(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
		n.Set("on disk", "v0")
		n.Evict()
		n.Set("in memory", "v0")
		synctest.Wait()
		dir.Before(func(operation string) error { return errors.New(operation) })
		for _, key := range []string{"on disk", "in memory", "nowhere"} {
			n.Void(key)
			require.Empty(t, n.Value(key))
		}
		synctest.Wait()
		require.NoError(t, n.Tier.Stats().Fault)
		require.Zero(t, n.Tier.Stats().Reads)
	})
}

// 1 The read of k begins. 2 k changes, and may go to disk again. 3 The read ends.
func TestSchedule_H15c_LateRead(t *testing.T) {
	for name, change := range map[string]func(*ownerlab.Node) (want string){
		"invalidated":     func(n *ownerlab.Node) string { n.Void("k"); return "" },
		"tag":             func(n *ownerlab.Node) string { n.Bump("x"); return "" },
		"stored":          func(n *ownerlab.Node) string { n.Set("k", "v1"); return "v1" },
		"stored, evicted": func(n *ownerlab.Node) string { n.Set("k", "v1"); n.Evict(); return "v1" },
		"another tenure":  func(n *ownerlab.Node) string { n.Close(0); n.Serve(7, nil); return "" },
		"nothing":         func(*ownerlab.Node) string { return "v0" },
	} {
		withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
			n.Set("k", "v0", "x")
			n.Evict()
			f := n.NewFetch(0)
			f.Add(n.Now(), []byte("k"))
			f.Read(time.Second)
			want := change(n)
			require.True(t, f.Promote(n.Now(), []byte("k")))
			require.Equal(t, want, n.Value("k"), name)
		})
	}
}

// 1 k, with the tag x, goes to disk. 2 x is bumped. 3 The bump is forgotten, after a sweep over memory.
func TestSchedule_H14_RowOfAForgottenBump(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		n.Set("k", "v0", "x")
		n.Evict()
		n.Set("later", "v0", "y")
		n.Bump("x")
		for i := range 200 {
			n.Bump(fmt.Sprint(i))
		}
		n.Evict()
		require.Empty(t, n.Value("k"))
		require.Equal(t, "v0", n.Value("later"), "it was in memory during those bumps")
	})
}

func TestChangingKeysDoNotPushOthersOffTheDisk(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		n.Set("k", "v0")
		for i := range 2000 {
			n.Set(fmt.Sprint(i%150), strings.Repeat("c", 8<<10))
		}
		require.Positive(t, n.Tier.Stats().Compactions)
		require.Equal(t, "v0", n.Value("k"))
	})
}

func TestSmallerTierKeepsWhatFits(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
		require.NoError(t, n.Tier.Resize(8<<20))
		for i := range 800 {
			n.Set(fmt.Sprint(i), strings.Repeat("v", 8<<10))
		}
		for i := 100; i < 800; i++ {
			n.Void(fmt.Sprint(i))
		}
		require.NoError(t, n.Tier.Resize(2<<20))
		synctest.Wait()
		require.LessOrEqual(t, n.Tier.Stats().Bytes, int64(2<<20))
		for i := range 100 {
			require.NotEmpty(t, n.Value(fmt.Sprint(i)), i)
		}
	})
}
