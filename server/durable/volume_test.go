package durable

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/diskbudget"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

var (
	compacting = &diskbudget.Budget{Volume: 1 << 40, Compacting: true}
	exhausted  = &diskbudget.Budget{Volume: 1 << 40, Spare: -20 * mebibyte}
)

// volumeFor returns the budget of a volume that is just large enough for rowBytes.
func volumeFor(rowBytes int64) *diskbudget.Budget {
	return &diskbudget.Budget{Volume: diskbudget.MinVolume(rowBytes), Spare: mebibyte}
}

// setBudget changes the state of the node's disk, and waits until its journal has measured that.
func (n *node) setBudget(b *diskbudget.Budget) {
	n.disk.budget.Store(b)
	time.Sleep(shrinkCheckEvery + moment)
}

// tryWrite stores a value as a command does, and returns why it was refused.
func (n *node) tryWrite(key string, size int) (err error) {
	n.command(key, func(s *Shard, key []byte) {
		if err = s.AdmitWrite(); err == nil {
			err = s.Put(0, key, lease.Item{Value: make([]byte, size)})
		}
	})
	return err
}

// onEitherDisk runs a test once with the owner, and once with the backup as the node that is short of space.
func onEitherDisk(t *testing.T, test func(t *testing.T, owner, short *node)) {
	t.Run("owner", func(t *testing.T) { withNodes(t, func(t *testing.T, a, _, _ *node) { test(t, a, a) }) })
	t.Run("backup", func(t *testing.T) { withNodes(t, func(t *testing.T, a, b, _ *node) { test(t, a, b) }) })
}

func TestAWriteWaitsForACompactionButNotForLong(t *testing.T) {
	for _, takes := range []time.Duration{time.Second, time.Minute} {
		onEitherDisk(t, func(t *testing.T, a, short *node) {
			a.set("cart:1", "x")
			short.disk.budget.Store(compacting)
			short.volume.setBudget(*compacting, short.volume.accepted.Load())
			require.Equal(t, "left", a.set("cart:2", "x")(), "an accepted change does not wait")
			time.AfterFunc(takes, func() { short.disk.budget.Store(nil) })

			start := time.Now()
			stall, isStall := errors.AsType[*StallError](a.tryWrite("cart:3", 1))
			require.True(t, isStall)
			require.Equal(t, "left", a.delete("cart:1")(), "nor does a delete")
			stall.Wait()
			require.InDelta(t, min(takes, maxStall), time.Since(start), float64(100*time.Millisecond))
			if takes > maxStall {
				require.Equal(t, ErrDisk, a.tryWrite("cart:3", 1))
				require.Empty(t, a.value("cart:3"))
				require.NoError(t, short.DiskError(), "a long compaction is no reason to move shards")
				time.Sleep(takes)
			}
			require.NoError(t, a.tryWrite("cart:3", 1))
		})
	}
}

// 1. A client sends many large values at once. 2. They are all accepted before the journal measures its
// disk again. 3. Their commit takes the space of the next compaction.
func TestSchedule_D16_WritesThatAreNotCommittedYetCount(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, _ *node) {
		a.setBudget(&diskbudget.Budget{Volume: 1 << 40, Spare: 3 * 50_000})
		a.disk.hangs.Store(true)
		accepted := 0
		for accepted < 20 && a.tryWrite(fmt.Sprint("cart:", accepted), 10_000) == nil {
			accepted++
		}
		require.Equal(t, 5, accepted)
		a.disk.hangs.Store(false)
		time.Sleep(moment)
		require.NoError(t, a.tryWrite("cart:next", 10_000))
	})
}

func TestSchedule_D16_ABackupCommitsNothingWhileItsBudgetIsOverdrawn(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		b.setBudget(&diskbudget.Budget{Volume: 1 << 40, Spare: -100 * mebibyte, Compacting: true})
		stored := a.set("cart:1", "x")
		time.Sleep(time.Second)
		require.Equal(t, "waits", stored())
		b.disk.budget.Store(nil)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, "left", stored())
	})
}

func TestASmallDiskRefusesOnlyGrowth(t *testing.T) {
	onEitherDisk(t, func(t *testing.T, a, short *node) {
		short.setBudget(volumeFor(45_000))
		for i := range 5 {
			require.NoError(t, a.tryWrite(fmt.Sprint("cart:", i), 10_000))
		}
		want := "cannot write durable values: the disk is too small, by 1 MiB; nothing was changed"
		if short != a {
			want = "cannot write durable values: the disk of the backup 2 is too small, by up to 2 MiB; nothing was changed"
		}
		require.EqualError(t, a.tryWrite("cart:new", 1), want)
		require.EqualError(t, a.tryWrite("cart:0", 20_000), want)
		require.EqualError(t, short.DiskError(), "the disk is too small, by 1 MiB")
		require.NoError(t, a.tryWrite("cart:0", 10_000))

		require.Equal(t, "left", a.delete("cart:0")())
		require.NoError(t, short.DiskError())
		require.NoError(t, a.tryWrite("cart:new", 1))
	})
}

func TestADiskWithoutRoomToCompactTakesOnlyDeletes(t *testing.T) {
	onEitherDisk(t, func(t *testing.T, a, short *node) {
		a.set("cart:1", "x")
		a.set("cart:2", "x")
		a.touch("cart:2", time.Hour)
		short.setBudget(exhausted)
		require.Equal(t, "left", a.delete("cart:1")())
		require.Regexp(t, "too small, by (28|up to 32) MiB", a.tryWrite("cart:2", 1))

		written := short.disk.written.Load()
		require.Equal(t, "left", a.slide("cart:2", 2*time.Hour)())
		time.Sleep(time.Minute)
		require.Equal(t, written, short.disk.written.Load(), "sliding reads use no space either")

		short.disk.budget.Store(nil)
		time.Sleep(refusedCheckEvery + probeEvery + sweepEvery)
		require.Greater(t, short.disk.written.Load(), written)
		require.NoError(t, a.tryWrite("cart:2", 1))
	})
}

// 1. A node hands its shards over, because its disk is too small. 2. The disk is now empty, and looks
// large enough. 3. The node takes the shards back, and refuses new values again.
func TestSchedule_D16_ANodeRemembersWhatDidNotFit(t *testing.T) {
	for name, c := range map[string]struct {
		then       func(a *node)
		isStillOut bool
	}{
		"nothing changes":         {func(*node) { time.Sleep(shareRememberedFor / 2) }, true},
		"a few bytes become free": {func(a *node) { a.setBudget(volumeFor(52_000)) }, true},
		"the disk is enlarged":    {func(a *node) { a.setBudget(volumeFor(100_000)) }, false},
		"an hour passes":          {func(*node) { time.Sleep(shareRememberedFor + moment) }, false},
	} {
		withNodes(t, func(t *testing.T, a, _, _ *node) {
			a.own(1, 10, none, none)
			a.setBudget(volumeFor(45_000))
			for i := range 5 {
				a.set(fmt.Sprint("cart:", i), strings.Repeat("x", 10_000))
			}
			a.Assume(shard.Role{Index: 200})
			synctest.Wait()
			require.Zero(t, a.volume.rowBytes.Load())
			c.then(a)
			require.Equal(t, c.isStillOut, a.DiskError() != nil, name)

			a.own(2, 300, none, none)
			require.NoError(t, a.tryWrite("cart:1", 10_000), "if no other node is left, it takes what fits")
		})
	}
}

func TestTheShortfallOfABackupIsRoundedUp(t *testing.T) {
	for shortfall, want := range map[int64]int64{0: 0, 1: 2, 2 * mebibyte: 2, 2*mebibyte + 1: 4, 100 * mebibyte: 128, 1 << 50: 1 << 15} {
		state := encodeShortfall(shortfall)
		require.Zero(t, state&(isCrowded|isStuck|isStalled|isExhausted))
		require.Equal(t, want*mebibyte, decodeShortfall(state|isCrowded|isExhausted), shortfall)
	}
}
