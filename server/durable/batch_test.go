package durable

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

func TestUnchangedBytesAreNotSentAgain(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, c *node) {
		large := strings.Repeat("x", 100_000)
		a.set("cart:1", large)
		before := b.received.Load()
		for range 10 {
			require.Equal(t, "left", a.set("cart:1", large)())
			require.Equal(t, "left", a.touch("cart:1", time.Hour)())
		}
		require.Less(t, b.received.Load()-before, int64(len(large)/10))
		require.Equal(t, large, b.value("cart:1"))
		require.EqualValues(t, time.Hour, b.item("cart:1").Expires-b.Clock())

		a.own(1, 10, b.as(11), c.as(12))
		require.Equal(t, large, c.value("cart:1"), "a new backup gets the bytes")
	})
}

func TestWaitingChangesOfAKeyAreSentOnce(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		b.delay.Store(int64(time.Millisecond))
		a.disk.hangs.Store(true)
		var last reply
		for i := range 100 {
			a.set("cart:1", strings.Repeat("x", 100_000+i))
			last = a.set("cart:2", strings.Repeat("y", 100_000+i))
		}
		require.Equal(t, "waits", last())
		a.disk.hangs.Store(false)
		time.Sleep(3 * time.Millisecond)
		require.Equal(t, "left", last())
		require.Equal(t, []int{100_099, 100_099}, []int{len(b.value("cart:1")), len(b.value("cart:2"))})
		require.Less(t, b.received.Load(), int64(310_000))
	})
}

// 1 A touch waits for its batch. 2 A set follows. 3 The batch has the touch, and the head of the set. 4 The owner dies.
func TestSchedule_D2_AHeadGoesWithItsBytes(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		a.set("cart:1", strings.Repeat("x", 2000))
		b.cut.Store(true)
		touched := a.touch("cart:1", time.Hour)
		_, err := a.put("cart:1", lease.Item{Value: []byte(strings.Repeat("y", 2000)), Flags: 7})
		require.NoError(t, err)
		b.cut.Store(false)
		time.Sleep(time.Second)
		require.Equal(t, "left", touched())
		require.Equal(t, strings.Repeat("y", 2000), b.value("cart:1"))
		require.EqualValues(t, 7, b.item("cart:1").Flags)
	})
}

func TestABackupThatRefusesAHeadGetsTheWholeRecordAtOnce(t *testing.T) {
	withNodes(t, func(t *testing.T, a, b, _ *node) {
		b.lacksBytes.Store(true)
		a.set("cart:1", strings.Repeat("x", 2000))
		require.Equal(t, "left", a.touch("cart:1", time.Hour)())
		require.EqualValues(t, time.Hour, b.item("cart:1").Expires-b.Clock())
	})
}

func TestALinkKeepsSeveralBatchesUnderWay(t *testing.T) {
	const shards, delay = 8, 20 * time.Millisecond
	bubble.Test(t, func(t *testing.T) {
		var underWay, most atomic.Int64
		var locks [shards]sync.Mutex
		d := New(Config{
			Shards: shards, Lock: func(id shard.ID) sync.Locker { return &locks[id] }, Serves: func(shard.ID, int64) bool { return true },
			Clock: func() int64 { return 1 },
			Node: Node{Memory: func() int64 { return testMemory }, Reserve: func(int64) {}, Call: func(c peer.Call) error {
				most.Store(max(most.Load(), underWay.Add(1)))
				time.AfterFunc(delay, func() {
					underWay.Add(-1)
					c.Done([]byte{0, 1}, true, nil)
				})
				return nil
			}},
		})
		defer d.Stop()
		d.Declare(1, testTTL, carts)
		for id := range shard.ID(shards) { // a tenure begins with a change
			d.Assume(shard.Role{Shard: id, Values: 10, Owns: true, Epoch: 1, Backup: shard.Receiver{ID: 11, Session: 2}})
			time.Sleep(2 * batchEvery)
		}
		time.Sleep(delay)
		require.EqualValues(t, shards, most.Load())
		require.True(t, d.Settled(shards-1))
	})
}
