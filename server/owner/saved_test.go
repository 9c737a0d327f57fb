package owner_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/internal/test/ownerlab"
	"github.com/leasecache/leasecache/lease"
)

func TestRestartKeepsValuesOfBothTiers(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
		time.Sleep(time.Hour)
		store := func(tier string) {
			n.Store(tier, lease.Set, lease.Item{Value: []byte("v0"), Expires: n.Now() + int64(10*time.Minute)})
			n.Store(tier+" brief", lease.Set, lease.Item{Value: []byte("v0"), Expires: n.Now() + int64(90*time.Second)})
		}
		store("disk")
		n.Evict()
		store("memory")
		for range 2 {
			n = ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: n.StopCleanly(), Age: time.Minute}).Serve(n.Epoch+1, nil)
		}
		require.True(t, n.OnDisk("disk"))
		for _, tier := range []string{"disk", "memory"} {
			require.InDelta(t, 8*time.Minute, n.Item(tier).Expires-n.Now(), float64(time.Second))
			require.Empty(t, n.Value(tier+" brief"))
		}
	})
}

func TestRestartWithoutTheRowsKeepsMemory(t *testing.T) {
	for _, next := range []disk.Dir{nil, new(memdisk.Dir)} {
		withTier(t, func(t *testing.T, n *ownerlab.Node, _ *memdisk.Dir) {
			n.Set("on disk", "v0")
			n.Evict()
			n.Set("k", "v0")
			n.Value("k")
			n = ownerlab.Start(t, ownerlab.Options{Dir: next, Saved: n.StopCleanly()}).Serve(6, nil)
			require.Equal(t, "v0", n.Value("k"))
			require.Empty(t, n.Value("on disk"))
			require.True(t, next == nil || n.Tier.Stats().On)
		})
	}
}

// restartAfter has k=v0 with the tag x, in memory and then on disk, and checks its value after a change and a clean restart.
func restartAfter(t *testing.T, tags int, want string, change func(*ownerlab.Node)) {
	for _, onDisk := range []bool{false, true} {
		withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
			if n.Set("k", "v0", "x"); onDisk {
				n.Evict()
			}
			change(n)
			n = ownerlab.Start(t, ownerlab.Options{Dir: dir, Tags: tags, Saved: n.StopCleanly()}).Serve(6, nil)
			time.Sleep(time.Minute)
			require.Equal(t, want, n.Value("k"), "on disk: %v", onDisk)
		})
	}
}

// 1 k is on disk. 2 It is invalidated; its row stays. 3 Clean restart.
func TestSchedule_R8a_InvalidatedRow(t *testing.T) {
	restartAfter(t, 0, "", func(n *ownerlab.Node) { n.Void("k") })
	restartAfter(t, 0, "", func(n *ownerlab.Node) { begin(n, "k") })
	for _, delay := range []int64{0, 1, int64(30 * time.Second)} {
		restartAfter(t, 0, "", func(n *ownerlab.Node) {
			require.NoError(t, n.Flush(n.Now(), n.Now()+delay, nil))
			time.Sleep(time.Second)
		})
	}
}

// 1 k=v0 comes back from disk. 2 v1 is stored, in memory only. 3 Clean restart.
func TestSchedule_R8b_OlderRow(t *testing.T) {
	restartAfter(t, 0, "v1", func(n *ownerlab.Node) { n.Value("k"); n.Set("k", "v1") })
}

// 1 `lt x` is acknowledged. 2 Clean restart, also with less memory for tags.
func TestSchedule_H14d_TagsOverARestart(t *testing.T) {
	restartAfter(t, 0, "v0", func(n *ownerlab.Node) { n.Bump("y") })
	for _, tags := range []int{0, 2} {
		restartAfter(t, tags, "", func(n *ownerlab.Node) { n.Bump("x"); n.Bump("y") })
	}
}

func storedFrames(t *testing.T, name string) (saved ownerlab.Frames) {
	for i := range 2 {
		frame, err := os.ReadFile(fmt.Sprintf("testdata/%s-%d.frame", name, i))
		require.NoError(t, err)
		saved = append(saved, frame)
	}
	return saved
}

// Version 0.4.0 saved floors without a root. The first frame has one for "a:". The second has two values from before that
// flush, as rows on disk would be.
func TestPrefixFloorsSavedWithoutARoot(t *testing.T) {
	n := ownerlab.Start(t, ownerlab.Options{Saved: storedFrames(t, "rootless")}).Serve(3, nil)
	require.Equal(t, []string{"", "kept"}, []string{n.Value("a:1"), n.Value("b:1")})
}

// flushOthers flushes more prefixes than a shard remembers, also some that begin like "gone:".
func flushOthers(t *testing.T, n *ownerlab.Node) {
	for i := range lease.MaxPrefixFloors + 10 {
		require.NoError(t, n.FlushPrefix(n.Now(), fmt.Sprint("gone", i, ":"), 0, nil))
	}
}

func TestMergedPrefixFloorsVoidRowsAlsoAfterARestart(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
		keys := []string{"gone:1", "gone7:1", "gone500:1", "other:1"}
		for _, key := range keys {
			n.Set(key, "v0")
		}
		n.Evict()
		require.NoError(t, n.FlushPrefix(n.Now(), "gone:", 0, nil))
		flushOthers(t, n)
		n = ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: n.StopCleanly()}).Serve(n.Epoch+1, nil)
		require.True(t, n.OnDisk("other:1"))
		for i, want := range []string{"", "", "", "v0"} {
			require.Equal(t, want, n.Value(keys[i]), keys[i])
		}
	})
}

// The first format hashed tags without a key. Its node had a value without tags, one with y, and one with x, which it had bumped.
func TestValuesSavedInTheFirstFormat(t *testing.T) {
	n := ownerlab.Start(t, ownerlab.Options{Saved: storedFrames(t, "unkeyed")}).Serve(6, nil)
	require.Equal(t, []string{"v0", "v0", ""}, []string{n.Value("plain"), n.Value("tagged"), n.Value("void")})
	n.Bump("y")
	require.Empty(t, n.Value("tagged"))
}

// 1 A tagged row is on disk, and its tag is bumped. 2 Clean stop, in the first format. 3 The next process cannot look up that bump.
func TestBumpsOfTheFirstFormatAreForgotten(t *testing.T) {
	g := lease.NewTagTable(100, 1)
	g.Restore(lease.Bumps{Last: 7})
	require.True(t, g.VoidOutside(&lease.Item{LastBump: 6, Tags: []byte("\x01x")}))
	require.False(t, g.VoidOutside(&lease.Item{LastBump: 7, Tags: []byte("\x01x")}))
}

// startsAgain stops a node that has values in both tiers, lets something happen in epoch 6, and starts from the same saved
// values in epoch 7, with the directory that between returns.
func startsAgain(t *testing.T, between func(t *testing.T, dir *memdisk.Dir, saved ownerlab.Frames) *memdisk.Dir) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
		n.Set("on disk", "v0")
		n.Evict()
		n.Set("k", "v0")
		saved := n.StopCleanly()
		n = ownerlab.Start(t, ownerlab.Options{Dir: between(t, dir, saved), Saved: saved}).Serve(7, nil)
		require.Empty(t, n.Value("k")+n.Value("on disk"))
	})
}

func invalidateAndCrash(t *testing.T, dir *memdisk.Dir, saved ownerlab.Frames) *memdisk.Dir {
	n := ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: saved}).Serve(6, nil)
	for _, key := range []string{"k", "on disk"} {
		require.Equal(t, "v0", n.Value(key))
		n.Void(key)
	}
	n.Kill()
	return dir
}

// 1 Clean stop. 2 Start; k is invalidated. 3 Crash. 4 The next start finds the saved values again.
func TestSchedule_H15a_SavedValuesAreUsedOnce(t *testing.T) { startsAgain(t, invalidateAndCrash) }

// 1 Clean stop; the disk is copied. 2 Start; k is invalidated. 3 The copy is put back.
func TestSchedule_H15b_RestoredDisk(t *testing.T) {
	startsAgain(t, func(t *testing.T, dir *memdisk.Dir, saved ownerlab.Frames) *memdisk.Dir {
		defer invalidateAndCrash(t, dir, saved)
		return dir.Clone()
	})
}

// 1 Clean stop. 2 Another node owns the shard, and acknowledges invalidations. 3 Start.
func TestHole_C3_AnotherOwnerDuringTheRestart(t *testing.T) {
	startsAgain(t, func(_ *testing.T, dir *memdisk.Dir, _ ownerlab.Frames) *memdisk.Dir { return dir })
}

// A start with less memory evicts saved values faster than a disk writes.
func TestLoadWaitsForTheDisk(t *testing.T) {
	withTier(t, func(t *testing.T, n *ownerlab.Node, dir *memdisk.Dir) {
		const parts, each = 8, 40
		saved, value := n.StopCleanly(), strings.Repeat("v", 8<<10)
		for part := range parts {
			n = ownerlab.Start(t, ownerlab.Options{}).Serve(5, nil)
			for i := range each {
				n.Set(fmt.Sprint(part*each+i), value)
			}
			saved = append(saved, n.StopCleanly()[1:]...)
		}
		dir.Before(func(string) error { time.Sleep(10 * time.Millisecond); return nil })
		n = ownerlab.Start(t, ownerlab.Options{Dir: dir, Saved: saved}).Serve(6, nil)
		for i := range parts * each {
			require.Equal(t, len(value), len(n.Value(fmt.Sprint(i))), i)
		}
	})
}

// 1 The shard has an intent on x, and the stop prevents its bump. 2 The writer commits. 3 The next process loads k=v0.
func TestSchedule_H14d_StopBeforeTheBumpOfAnIntent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		unbumped := &lease.Handover{TagWriters: []lease.Writer{{Key: []byte("x"), Token: 1, Left: int64(time.Minute)}}}
		n := ownerlab.Start(t, ownerlab.Options{}).Serve(5, unbumped)
		n.Set("k", "v0", "x")
		n.Set("other", "v0", "y")
		require.Equal(t, "v0", n.Value("k"))
		n = ownerlab.Start(t, ownerlab.Options{Saved: n.StopCleanly()}).Serve(6, nil)
		require.Empty(t, n.Value("k"))
		require.Equal(t, "v0", n.Value("other"))
	})
}
