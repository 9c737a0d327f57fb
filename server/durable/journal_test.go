package durable

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

const moment = 10 * time.Millisecond

func (n *node) admits(key string) (read, change error) {
	n.each(func(s *Shard) { read, change = s.AdmitRead([]byte(key)), s.AdmitChange() })
	return read, change
}

func TestSchedule_D10_NoReplyShowsWhatADiskLacks(t *testing.T) {
	for _, slow := range []string{"owner", "backup"} {
		withNodes(t, func(t *testing.T, a, b, _ *node) {
			for _, key := range []string{"cart:2", "cart:3", "cart:4"} {
				a.set(key, "x")
			}
			disk := map[string]*memoryDisk{"owner": a.disk, "backup": b.disk}[slow]
			for _, change := range []func() []reply{
				func() []reply { return []reply{a.set("cart:1", "y"), a.get("cart:1")} },
				func() []reply { return []reply{a.delete("cart:2"), a.get("cart:2")} },
				func() []reply { return []reply{a.touch("cart:3", time.Hour), a.get("cart:3")} },
			} {
				disk.hangs.Store(true)
				replies := change()
				time.Sleep(time.Second)
				require.Equal(t, "left", a.get("cart:4")(), "other keys do not wait")
				require.False(t, a.Health(b.number).Silent, "a slow disk is no reason for another backup")
				require.False(t, a.Settled(0), slow)
				require.Equal(t, []string{"waits", "waits"}, []string{replies[0](), replies[1]()}, slow)
				disk.hangs.Store(false)
				time.Sleep(moment)
				require.Equal(t, []string{"left", "left"}, []string{replies[0](), replies[1]()}, slow)
			}
			for _, n := range []*node{a.afterCrash(), b.afterCrash()} {
				require.Equal(t, []string{"y", "", "x"}, []string{n.value("cart:1"), n.value("cart:2"), n.value("cart:3")})
				require.InDelta(t, time.Hour, n.item("cart:3").Expires-n.Clock(), float64(2*time.Second))
			}
		})
	}
}

func TestSchedule_D10_ASyncCoversNoLaterChange(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, _ *node) {
		a.own(1, 10, none, none)
		a.disk.hangs.Store(true)
		before := a.disk.commits.Load()
		var replies []reply
		for i := range 100 {
			replies = append(replies, a.set("cart:1", fmt.Sprint(i)), a.set(fmt.Sprint("job:", i), "x"))
		}
		a.disk.hangs.Store(false)
		time.Sleep(moment)
		for _, r := range replies {
			require.Equal(t, "left", r())
		}
		require.EqualValues(t, 2, a.disk.commits.Load()-before, "the changes during a sync share the next one")
		require.Equal(t, "99", a.afterCrash().value("cart:1"))
	})
}

// 1 B receives k. 2 It takes over, and shows k. 3 It crashes before its sync. 4 Its next process shows the value from before.
func TestSchedule_D11_ANewOwnerShowsNothingThatItsDiskLacks(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.set("cart:1", "old")
		b.disk.hangs.Store(true)
		a.set("cart:1", "new")
		b.own(2, 11, none, none)
		read := b.get("cart:1")
		require.Equal(t, "waits", read())
		b.disk.hangs.Store(false)
		time.Sleep(moment)
		require.Equal(t, "left", read())
	})
}

// 1 A's disk is stuck, so it hands the shard to B without its last change on it. 2 B shows that. 3 Only A returns.
func TestSchedule_D11_NorWhatTheFormerOwnersDiskLacks(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.disk.hangs.Store(true)
		a.set("cart:1", "x")
		time.Sleep(3 * time.Second)
		require.True(t, a.Settled(0), "a stuck disk does not hold up the move")
		a.Assume(shard.Role{Index: 100, Values: 10})
		b.own(2, 11, a.as(10), none)
		read := b.get("cart:1")
		time.Sleep(moment)
		require.Equal(t, "waits", read())
		b.own(2, 11, none, none)
		require.Equal(t, "left", read())
	})
}

func TestSchedule_D12_TheJournalForgetsWhatMemoryDrops(t *testing.T) {
	for name, drop := range map[string]func(a *node){
		"another id": func(a *node) { a.own(2, 12, none, none) },
		"a prefix that was declared again": func(a *node) {
			a.Declare(a.number, testTTL, shard.Declaration{Changes: 3, Prefixes: carts.Prefixes, Since: []uint64{3, 1}})
		},
		"an expiry": func(*node) { time.Sleep(2 * time.Minute) },
	} {
		withNodes(t, func(t *testing.T, a, _, _ *node) {
			a.set("cart:1", "x")
			a.touch("cart:1", time.Minute)
			require.Equal(t, 2, a.disk.len())
			drop(a)
			require.Empty(t, a.afterCrash().value("cart:1"), name)
			require.Equal(t, 1, a.disk.len(), name)
		})
	}
}

func TestSchedule_D12_TheJournalEndsWithTheLastPrefix(t *testing.T) {
	for _, isSlow := range []bool{false, true} {
		withNodes(t, func(t *testing.T, a, _, _ *node) {
			a.own(1, 10, none, none)
			a.disk.hangs.Store(isSlow)
			a.set("cart:1", "x")
			a.Declare(a.number, testTTL, shard.Declaration{Changes: 2})
			time.Sleep(moment)
			require.Equal(t, isSlow, a.disk.len() > 0)
			a.Declare(a.number, testTTL, shard.Declaration{Changes: 3, Prefixes: carts.Prefixes, Since: []uint64{3, 3}})
			stored := a.set("cart:2", "y")
			a.disk.hangs.Store(false)
			time.Sleep(moment)
			require.Equal(t, "left", stored())
			next := a.afterCrash()
			require.Equal(t, "y", next.value("cart:1")+next.value("cart:2"))
		})
	}
}

func TestSchedule_D12_ARestartKeepsOnlyTheNamedValues(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, _ *node) {
		it := lease.Item{Version: 7, CAS: 8, Flags: 9, Value: []byte("x"), Expires: a.Clock() + int64(time.Hour)}
		_, err := a.put("cart:1", it)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		for id, kept := range map[uint64]bool{10: true, 9: false, 12: false} {
			next := a.afterCrash()
			next.begin()
			next.own(2, id, none, none)
			if it.Expires, it.Stored = next.Clock()+int64(59*time.Minute), next.Clock()-int64(time.Minute); kept {
				it.Accessed = it.Stored
				require.Equal(t, it, next.item("cart:1"), "it ages by the wall clock")
			}
			require.Equal(t, kept, next.afterCrash().value("cart:1") == "x", id)
		}
	})
}

func TestAStuckDiskCostsOnlyChanges(t *testing.T) {
	for name, c := range map[string]struct {
		begin func(a, b *node)
		want  error // of the owner's disk
	}{
		"it hangs":           {func(a, _ *node) { a.disk.hangs.Store(true) }, errHangs},
		"it is full":         {func(a, _ *node) { a.disk.hangs.Store(true); a.NoteDisk(syscall.ENOSPC) }, syscall.ENOSPC},
		"the backup's hangs": {func(_, b *node) { b.disk.hangs.Store(true) }, nil},
	} {
		withNodes(t, func(t *testing.T, a, b, _ *node) {
			a.set("cart:1", "x")
			c.begin(a, b)
			underWay := a.delete("cart:1")
			time.Sleep(4 * time.Second)
			require.Equal(t, "failed", underWay(), name)
			require.Equal(t, c.want, a.DiskError(), name)
			require.Equal(t, c.want == nil, a.Health(b.number).Silent, name)
			read, change := a.admits("cart:1")
			require.Equal(t, []error{ErrDisk, ErrDisk}, []error{read, change}, name)

			a.disk.hangs.Store(false)
			b.disk.hangs.Store(false)
			a.NoteDisk(nil)
			time.Sleep(time.Second)
			require.NoError(t, errors.Join(a.admits("cart:1")), name)
			require.Equal(t, "left", a.set("cart:2", "y")(), name)
			require.Equal(t, "y", b.afterCrash().value("cart:2"))
		})
	}
}

func TestConfirmedValuesAreReadFromAStuckNode(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, _ *node) {
		a.set("cart:1", "x")
		a.touch("cart:1", time.Minute)
		a.disk.hangs.Store(true)
		a.set("cart:2", "y")
		time.Sleep(3 * time.Second)
		read, _ := a.admits("cart:1")
		require.NoError(t, read)
		require.Equal(t, []string{"left", "left"}, []string{a.get("cart:1")(), a.slide("cart:1", time.Hour)()})
		_, err := a.put("cart:3", lease.Item{Value: []byte("z")})
		require.ErrorIs(t, err, ErrDisk)
		a.Stop()
		require.False(t, a.AwaitJournal(t.Context()), "a stop does not wait for it")
	})
}

func TestSchedule_D10_ASlidingReadWaitsOnlyIfItShortensALife(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.set("cart:1", "x")
		a.disk.hangs.Store(true)
		shortens := a.slide("cart:1", time.Minute)
		require.Equal(t, "waits", shortens())
		a.disk.hangs.Store(false)
		time.Sleep(moment)
		before := a.disk.commits.Load()
		for range 100 {
			require.Equal(t, "left", a.slide("cart:1", time.Hour)())
		}
		require.Equal(t, before, a.disk.commits.Load())
		time.Sleep(sweepEvery)
		require.Equal(t, before+1, a.disk.commits.Load())
		for _, n := range []*node{a.afterCrash(), b.afterCrash()} {
			require.EqualValues(t, time.Hour-sweepEvery, n.item("cart:1").Expires-n.Clock())
		}

		a.slide("cart:1", 2*time.Hour)
		require.False(t, a.Settled(0), "a move takes the last extension along")
		require.EqualValues(t, 2*time.Hour, b.item("cart:1").Expires-b.Clock())
	})
}

func TestASlowDiskDoesNotHang(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, _ *node) {
		a.disk.hangs.Store(true)
		stored := a.set("cart:1", "x")
		for range 10 { // the commit waits behind the syncs of a flush
			time.Sleep(300 * time.Millisecond)
			a.NoteSync()
			require.NoError(t, a.DiskError())
		}
		require.Equal(t, "waits", stored())
		time.Sleep(3 * time.Second)
		require.Equal(t, errHangs, a.DiskError())
	})
}

func TestOpeningIsNoHang(t *testing.T) {
	for takes, want := range map[time.Duration]string{12 * time.Second: "left", time.Minute: "failed"} {
		withNodes(t, func(t *testing.T, a, _, _ *node) {
			next := a.afterCrash()
			next.UseJournal(testFiles{of: next, openTime: takes})
			next.Declare(next.number, testTTL, carts)
			next.own(2, 10, none, none)
			stored := next.set("cart:1", "x")
			time.Sleep(20 * time.Second)
			require.Equal(t, want, stored(), takes)
			require.Equal(t, want == "failed", next.DiskError() != nil, takes)
			next.Stop()
		})
	}
}

func TestTheLimitOfTheFilesFollowsTheValues(t *testing.T) {
	const slack = 16 << 20
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		for i := range 10 {
			a.set(fmt.Sprint("cart:", i), strings.Repeat("x", 20_000))
			a.set(fmt.Sprint("cart:", i), strings.Repeat("x", 19_000))
		}
		time.Sleep(shrinkCheckEvery + moment)
		for _, n := range []*node{a, b} {
			require.EqualValues(t, 2*190_000+slack, n.disk.limit.Load())
			require.InDelta(t, 190_500, n.disk.rowBytes.Load(), 500)
		}
		for i := range 10 {
			a.delete(fmt.Sprint("cart:", i))
		}
		a.set("cart:small", "x")
		time.Sleep(shrinkCheckEvery)
		require.Greater(t, a.disk.limit.Load()-slack, a.disk.rowBytes.Load(), "or the journal would be rewritten again and again")
		require.Less(t, a.disk.rowBytes.Load(), int64(100))
	})
}

func TestSyncDoesNotBlockForEver(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, c *node) {
		a.set("cart:1", "x")
		require.NoError(t, a.Sync())

		b.Declare(b.number, testTTL, shard.Declaration{Changes: 2})
		time.Sleep(moment)
		require.NoError(t, b.Sync(), "without a prefix, the journal does not run")

		c.Stop()
		time.Sleep(moment)
		require.ErrorIs(t, c.Sync(), errStopped)
	})
}
