package durable

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

var none shard.Receiver

// D1: A shard goes to a node without its values, or with old ones. It goes to its backup, and values have an id.
func TestSchedule_D1_ATakeoverKeepsOnlyTheNamedValues(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		require.Equal(t, "left", a.set("cart:1", "x")())
		b.Assume(shard.Role{Index: 9}) // its state lags
		b.own(2, 11, none, none)
		require.Equal(t, "x", b.value("cart:1"))
		a.own(3, 12, none, none)
		require.Empty(t, a.value("cart:1"))
		require.Zero(t, a.Usage().Used)
	})
}

func TestSchedule_D2_NoReplyShowsWhatTheBackupLacks(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(a, b *node)
		want string
	}{
		"the backup confirms":  {func(_, b *node) { b.cut.Store(false) }, "left"},
		"its session ends":     {func(a, _ *node) { a.own(1, 10, none, none) }, "left"},
		"the owner's one ends": {func(a, _ *node) { a.EndSession() }, "failed"},
		"nothing happens":      {func(_, _ *node) { time.Sleep(shard.TakeoverWait(testTTL)) }, "failed"},
	} {
		withNodes(t, func(t *testing.T, a, b, _ *node) {
			a.set("cart:2", "x")
			a.set("cart:3", "x")
			b.cut.Store(true)
			replies := []reply{a.set("cart:1", "x"), a.get("cart:1"), a.delete("cart:2"), a.get("cart:2")}
			time.Sleep(time.Second)
			require.Equal(t, "left", a.get("cart:3")(), "other keys do not wait")
			require.True(t, a.Health(b.number).Silent)
			require.False(t, a.Settled(0))
			for _, r := range replies {
				require.Equal(t, "waits", r())
			}
			c.end(a, b)
			time.Sleep(time.Second)
			for _, r := range replies {
				require.Equal(t, c.want, r(), name)
			}
		})
	}
}

func TestSchedule_D2_AConfirmationCoversNoLaterChange(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		b.delay.Store(int64(time.Millisecond))
		first, second := a.set("cart:1", "1"), a.set("cart:1", "2")
		time.Sleep(time.Millisecond)
		require.Equal(t, []string{"left", "waits", "1"}, []string{first(), second(), b.value("cart:1")})
		time.Sleep(time.Millisecond)
		require.Equal(t, []string{"left", "2"}, []string{second(), b.value("cart:1")})
	})
}

func TestSchedule_D2_AChangeJoinsNoneThatIsUnderWay(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.disk.hangs.Store(true)
		a.set("job:1", "x")
		b.delay.Store(int64(time.Millisecond))
		a.set("cart:1", "1")
		second := a.set("cart:1", "2")
		a.disk.hangs.Store(false)
		time.Sleep(time.Second)
		require.Equal(t, []string{"left", "2"}, []string{second(), b.value("cart:1")})
	})
}

func TestSchedule_D3_AFillEndsWithTheChangesBesideIt(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, c *node) {
		c.delay.Store(int64(time.Millisecond))
		a.own(1, 10, none, c.as(12))
		for i := range 4 {
			require.Equal(t, "left", a.set(fmt.Sprint("cart:", i), strings.Repeat("x", batchBytes))())
		}
		for ; !a.Filled(0, 12); synctest.Wait() {
			time.Sleep(time.Millisecond)
		}
		require.Len(t, c.value("cart:3"), batchBytes)
	})
}

func TestSchedule_D3_TheNextBackupLacksNothing(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, c *node) {
		for i := range 200 {
			a.set(fmt.Sprint("cart:", i), strings.Repeat("x", 1000))
		}
		c.delay.Store(int64(time.Millisecond))
		a.own(1, 10, b.as(11), c.as(12))
		acknowledged := 0
		for i := 1; !a.Filled(0, 12); i++ {
			if a.delete(fmt.Sprint("cart:", i))() == "left" {
				acknowledged = i
			}
			time.Sleep(time.Millisecond)
			synctest.Wait()
		}
		require.Positive(t, acknowledged, "writers do not wait for the whole fill")
		c.cut.Store(true)
		for i := range 200 {
			if key := fmt.Sprint("cart:", i); i <= acknowledged || a.value(key) != "" {
				require.Equal(t, a.value(key), c.value(key), key)
			}
		}
		require.Equal(t, "waits", a.set("cart:0", "y")(), "it may be the backup already")
	})
}

func TestChangesDoNotStarveAFill(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, c *node) {
		large := strings.Repeat("x", batchBytes)
		a.set("cart:1", large)
		a.set("cart:2", large)
		c.delay.Store(int64(time.Millisecond))
		a.own(1, 10, none, c.as(12))
		for i := range 20 {
			a.set("cart:1", fmt.Sprint(large, i))
			time.Sleep(time.Millisecond)
		}
		require.True(t, a.Filled(0, 12))
	})
}

// D4: A late batch brings a deleted value back. It names session, replica, epoch and declaration.
func TestSchedule_D4_LateBatchesAreRefused(t *testing.T) {
	for name, then := range map[string]func(b *node){
		"it was the owner meanwhile": func(b *node) {
			b.own(2, 11, none, none)
			b.Assume(shard.Role{Index: 100, Values: 11})
		},
		"it has a newer replica": func(b *node) { b.Assume(shard.Role{Index: 100, Values: 12}) },
		"it has another session": func(b *node) { b.Declare(9, testTTL, carts) },
		"the prefix was declared again": func(b *node) {
			b.Declare(b.number, testTTL, shard.Declaration{Changes: 3, Prefixes: carts.Prefixes, Since: []uint64{3, 1}})
		},
	} {
		withNodes(t, func(t *testing.T, a, b, _ *node) {
			a.set("cart:1", "x")
			late := *b.lastBatch.Load()
			a.delete("cart:1")
			then(b)
			b.take(late)
			require.Empty(t, b.value("cart:1"), name)
		})
	}
}

func TestSchedule_D4_ASkippedRemovalDropsItsValues(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.set("cart:1", "x")
		a.set("job:1", "y")
		b.Declare(b.number, testTTL, shard.Declaration{Changes: 3, Prefixes: carts.Prefixes, Since: []uint64{3, 1}})
		require.Equal(t, "y", b.value("cart:1")+b.value("job:1"))
	})
}

func TestSchedule_D4_NarrowingKeepsTheValuesWithin(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, c *node) {
		for _, key := range []string{"cart:a:1", "cart:b:1", "cart:c:1", "job:1"} {
			a.set(key, key)
		}
		narrower := shard.Prefixes{"cart:a:", "cart:c:", "job:"}
		outside, counted := a.CountOutside("cart:", narrower)
		require.EqualValues(t, 1, outside)
		require.Equal(t, []shard.ID{0}, counted)
		b.Declare(b.number, testTTL, shard.Declaration{Changes: 2, Prefixes: narrower, Since: []uint64{1, 1, 1}})
		require.Equal(t, "cart:a:1cart:c:1job:1", b.value("cart:a:1")+b.value("cart:c:1")+b.value("job:1"))
		c.Declare(c.number, testTTL, shard.Declaration{Changes: 2, Prefixes: narrower, Since: []uint64{1, 1, 1}})
		for _, key := range []string{"cart:a:1", "cart:c:1", "job:1"} {
			c.set(key, key)
		}
		require.Equal(t, c.Usage().Used, b.Usage().Used)

		b.Declare(b.number, testTTL, shard.Declaration{Changes: 5, Prefixes: shard.Prefixes{"cart:a:1"}, Since: []uint64{4}})
		require.Zero(t, b.Usage().Used, "a removal lies in between")
	})
}

// 1 A logout's delete fails. 2 A second tab replaces the session. 3 The repetition takes that for a new value.
func TestSchedule_D6_OnlyANewValueHasANewTime(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.set("cart:1", "x")
		created, copied := a.item("cart:1").Stored, b.item("cart:1").Stored
		time.Sleep(time.Second)
		_, err := a.put("cart:1", lease.Item{Value: make([]byte, 999), Continues: true})
		require.NoError(t, err)
		require.Equal(t, created, a.item("cart:1").Stored)
		require.Equal(t, copied, b.item("cart:1").Stored)
		a.set("cart:1", "y")
		require.Greater(t, a.item("cart:1").Stored, created)
	})
}

// D5: A lock has expired on its owner, and lives on in the backup. An expiry is sent as a delete.
func TestSchedule_D5_OnlyTheOwnerExpiresAValue(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		const delay = 100 * time.Millisecond
		b.delay.Store(int64(delay))
		it := lease.Item{Version: 7, CAS: 8, Flags: 9, Value: []byte("x"), Expires: a.Clock() + int64(time.Second)}
		for _, key := range []string{"job:1", "job:2"} {
			_, err := a.put(key, it)
			require.NoError(t, err)
		}
		time.Sleep(delay)
		it.Expires, it.Stored, it.Accessed = b.Clock()+int64(time.Second), b.Clock(), b.Clock()
		require.Equal(t, it, b.item("job:1"), "it ends late by the delay, and seems young")

		a.closed.Store(true)
		time.Sleep(time.Minute)
		require.EqualValues(t, 2, a.Usage().Owned[1].Values, "nothing changes behind a closed gate")
		a.closed.Store(false)
		require.Equal(t, "waits", a.get("job:1")())
		time.Sleep(time.Second)
		require.Zero(t, a.Usage().Used+b.Usage().Used)
	})
}

func TestAFullNodeKeepsItsValues(t *testing.T) {
	for _, backupMemory := range []int64{testMemory, testMemory / 10} {
		withNodes(t, func(t *testing.T, a, b, _ *node) {
			b.memory.Store(backupMemory)
			var err error
			for i := 0; err == nil; i++ {
				_, err = a.put(fmt.Sprint("cart:", i), lease.Item{Value: make([]byte, 100)})
			}
			require.ErrorIs(t, err, ErrFull)
			require.InEpsilon(t, min(testMemory/3, backupMemory*55/100), b.Usage().Used, 0.03)
			_, err = a.put("cart:1", lease.Item{Value: make([]byte, 1000)})
			require.ErrorIs(t, err, ErrFull)
			require.Len(t, a.value("cart:1"), 100)
			a.set("cart:1", strings.Repeat("y", 100))
			a.delete("cart:2")
			require.Equal(t, "left", a.set("cart:new", "x")())
		})
	}
}

func TestSavedValuesAge(t *testing.T) {
	withNodes(t, func(t *testing.T, a, _, _ *node) {
		_, err := a.put("cart:1", lease.Item{Value: []byte("x"), Expires: a.Clock() + int64(time.Hour)})
		require.NoError(t, err)
		frames := make(chan []byte, 2)
		frames <- []byte(`{"Changes":1,"Prefixes":["cart:","job:"],"Since":[1,1]}`)
		a.each(func(s *Shard) {
			frames <- s.record([]byte("cart:1")).appendTo(append(little.AppendUint64(nil, 10), 1), a.Clock())
		})
		next := newNode(t, 4, nil)
		defer next.Stop()
		shards, err := next.Load(func() ([]byte, error) { return <-frames, nil }, time.Minute)
		require.NoError(t, err)
		require.Equal(t, 1, shards)
		next.begin()
		for _, n := range []*node{next.afterCrash(), next} {
			require.EqualValues(t, 59*time.Minute, n.item("cart:1").Expires-n.Clock())
			n.Assume(shard.Role{Index: 5}) // a recovery may have lowered the index
			require.Empty(t, n.value("cart:1"))
		}
	})
}

func TestDamagedBatchesKeepTheAccounts(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.set("cart:1", "x")
		whole, rng := *b.lastBatch.Load(), rand.New(rand.NewPCG(1, 2))
		for range 20_000 {
			batch := bytes.Clone(whole)
			batch[len(batch)-1-rng.IntN(len(batch)-batchHead-4-sectionHead)] = byte(rng.Uint32())
			b.take(batch)
			require.LessOrEqual(t, len(b.take(batch[:rng.IntN(len(batch))])), 1, "no section is taken from a cut batch")
		}
		b.Assume(shard.Role{Index: 100})
		require.Zero(t, b.Usage().Used)
	})
}
