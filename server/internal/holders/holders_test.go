package holders

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// node is a table with one shard, in simulated time.
type node struct {
	*Table
	t        *testing.T
	keys     Keys
	unproven []string
	users    int
	paused   time.Duration // by which its clock is ahead of its timers
}

type client struct {
	Identity
	n    *node
	last protocol.Notices
}

// withCopy runs a test just after a client has got a lease, and a copy of shop/k.
func withCopy(t *testing.T, test func(t *testing.T, n *node, c *client)) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		n := &node{t: t}
		n.Table = New(Config{Bytes: 4 << 20, Clock: func() time.Duration { return time.Since(start) + n.paused }})
		c := n.join("ann")
		require.True(t, c.keep("shop/k"))
		test(t, n, c)
	})
}

func (n *node) join(user string) *client {
	c := &client{n: n, Identity: Identity{User: user}}
	require.True(n.t, c.poll().All)
	require.False(n.t, c.poll().All)
	return c
}

func (c *client) send(park time.Duration) (<-chan protocol.Notices, error) {
	replies := make(chan protocol.Notices, 1)
	return replies, c.n.Poll(Request{
		Identity: c.Identity, Position: c.last.Position, Park: park, WantsLease: true, Users: c.n.users,
		Vouch: func() (bool, []string) { return true, c.n.unproven },
		Reply: func(n *protocol.Notices) { replies <- *n },
	})
}

func (c *client) park(d time.Duration) <-chan protocol.Notices {
	replies, err := c.send(d)
	require.NoError(c.n.t, err)
	return replies
}

// poll acknowledges the reply to the last poll.
func (c *client) poll() protocol.Notices {
	c.last = <-c.park(0)
	c.ID = c.last.Holder
	return c.last
}

func (c *client) keep(key string) bool { return c.keepFor(key, 24*time.Hour) }

func (c *client) keepFor(key string, life time.Duration) bool {
	return c.n.Keep(&c.n.keys, c.Identity, shard.Hash([]byte(key)), []byte(key), life, c.n.unproven)
}

func (n *node) change(key string) *Recall { return n.Recall(&n.keys, shard.Hash([]byte(key))) }

func (n *node) timeOf(recalls ...*Recall) time.Duration {
	began := time.Now()
	over := make(chan struct{})
	n.After(recalls, func() { close(over) })
	<-over
	return time.Since(began)
}

func hashesOf(keys ...string) (hashes []byte) {
	for _, key := range keys {
		hashes = binary.BigEndian.AppendUint64(hashes, shard.Hash([]byte(key)))
	}
	return hashes
}

// K18: 1 C is stopped, or its reply is lost. 2 W returns. 3 C reads its copy, under this lease or the next one.
func TestSchedule_K18_WriterAwaitsTheHolder(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, c *client) {
		r := n.change("shop/k")
		time.Sleep(20 * time.Millisecond)
		<-c.park(0) // lost, with its lease
		require.Equal(t, shard.NearWait-20*time.Millisecond, n.timeOf(r))
		require.Equal(t, hashesOf("shop/k"), c.poll().Hashes)
		require.Empty(t, c.poll().Hashes)

		c.keep("shop/k")
		time.Sleep(shard.NearWait)
		require.Zero(t, n.timeOf(n.change("shop/k")), "a holder without a lease delays nobody")
		require.Equal(t, hashesOf("shop/k"), c.poll().Hashes)
	})
}

func TestSchedule_K18_AcknowledgementEndsTheWait(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, c *client) {
		c.keep("shop/l")
		parked := c.park(time.Hour)
		require.Nil(t, n.change("shop/other"))
		time.Sleep(10 * time.Millisecond)
		require.Empty(t, parked)
		recalls := []*Recall{n.change("shop/k"), n.change("shop/l")}
		n.Deliver()
		c.last = <-parked
		require.Equal(t, hashesOf("shop/k", "shop/l"), c.last.Hashes)
		require.Equal(t, shard.NearLength+8*time.Millisecond, c.last.Lease)
		require.False(t, recalls[0].over())
		c.poll()
		require.Zero(t, n.timeOf(recalls...))

		c.keep("shop/k")
		r := n.change("shop/k")
		n.Leave(c.Identity)
		require.Zero(t, n.timeOf(r))
	})
}

// K4: 1 W1 removes the entry, and waits for C. 2 W2 finds none, or only that of D. 3 W2 returns. 4 C reads its copy.
func TestSchedule_K4_SecondWriterAwaitsTheRecall(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, _ *client) {
		other := n.join("ann")
		n.change("shop/k")
		require.False(t, other.keep("shop/k"))
		require.Equal(t, shard.NearWait, n.timeOf(n.change("shop/k")))
		require.True(t, other.keep("shop/k"))
	})
}

// K6: 1 A flush names no key. 2 It returns, or a second one does. 3 C reads its copy.
func TestSchedule_K6_FlushRestartsHolders(t *testing.T) {
	for _, prefix := range []string{"", "shop/", "shop/k", "shop/l"} {
		withCopy(t, func(t *testing.T, n *node, c *client) {
			c.keep("shop/l")
			require.Zero(t, n.timeOf(n.Restart("blog/")))
			require.False(t, c.poll().All)
			n.Restart(prefix)
			require.Equal(t, shard.NearWait, n.timeOf(n.Restart(prefix)))
			require.True(t, c.poll().All)
		})
	}
}

// K19: 1 Something ends C's right to its copies, and names no key. 2 C renews its lease for ever.
func TestSchedule_K19_AllCopiesAreRecalled(t *testing.T) {
	for name, end := range map[string]func(*node, *client){
		"a new process": func(n *node, _ *client) { n.Table = New(n.config) },
		"a lost seat": func(n *node, _ *client) {
			time.Sleep(2 * idleLife)
			n.join("ann")
		},
		"other users": func(n *node, _ *client) { n.users++ },
		"no proof":    func(n *node, _ *client) { n.unproven = []string{"shop/"} },
		"no proof again": func(n *node, c *client) {
			n.Restart("")
			c.poll()
			n.unproven = []string{"shop/"}
			c.keep("blog/k")
			c.keep("news/k")
			require.False(n.t, c.poll().All, "copies of other keys stay")
			n.unproven = nil
			c.keep("shop/l")
			n.unproven = []string{"shop/"}
		},
		"too many notices": func(n *node, c *client) {
			for i := range n.maxNotices() {
				c.keep(strconv.Itoa(i))
			}
			n.RecallAll(&n.keys)
		},
	} {
		withCopy(t, func(t *testing.T, n *node, c *client) {
			n.unproven = []string{"blog/"}
			require.False(t, c.poll().All)
			n.unproven = nil
			end(n, c)
			require.True(t, c.poll().All, name)
			require.False(t, c.poll().All, name)
		})
	}
}

// K2: 1 The table is full, and forgets a key. 2 Its writer returns. 3 C reads its copy.
func TestSchedule_K2_FullTableRecalls(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, c *client) {
		n.config.Bytes = 16 << 10
		const keys = 250
		for i := range keys {
			require.True(t, c.keep(strconv.Itoa(i)))
		}
		require.LessOrEqual(t, n.Counts().Bytes, n.config.Bytes+128)
		for i := range keys {
			require.False(t, n.change(strconv.Itoa(i)).over(), i)
		}
	})
}

// K20: 1 Another user knows C's id, and acknowledges or leaves in its place. 2 W returns. 3 C reads its copy.
func TestSchedule_K20_HolderBelongsToItsUser(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, c *client) {
		r := n.change("shop/k")
		c.poll()
		other := *c
		other.User = "bob"
		require.False(t, other.keep("blog/k"))
		n.Leave(other.Identity)
		require.NotEqual(t, c.ID, other.poll().Holder)
		c.last.Position++
		_, err := c.send(0)
		require.ErrorIs(t, err, ErrPosition)
		require.Equal(t, shard.NearWait, n.timeOf(r))
	})
}

func TestSchedule_K21_LateHolderIsDemoted(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, c *client) {
		var stalled time.Duration
		for i := range 1000 {
			c.poll()
			lease := c.poll().Lease
			c.keep("shop/k")
			waited := n.timeOf(n.change("shop/k"))
			require.GreaterOrEqual(t, waited, lease+lease/5)
			stalled += max(0, waited-grace)
			require.Equal(t, i > 0, len(n.OftenLate()) == 1, "one pause is no habit")
			time.Sleep(100*time.Millisecond - waited)
		}
		require.InDelta(t, time.Second+maxDebt, stalled, float64(shard.NearWait))
		require.Less(t, listeningWait, grace, "a holder with short leases can repay its debt")
		time.Sleep(10 * time.Second)
		require.Equal(t, shard.NearLength, c.poll().Lease)
	})
}

// K21: 1 The node pauses during a recall. 2 It blames C, whose acknowledgement it has read late.
func TestSchedule_K21_APausedNodeBlamesOnlyTheLateHolder(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, prompt *client) {
		late := n.join("bob")
		for range 30 {
			for _, c := range []*client{prompt, late} {
				c.poll()
				c.poll()
				c.keep("shop/k")
			}
			n.change("shop/k")
			n.mu.Lock()
			n.paused += 35 * time.Millisecond
			n.mu.Unlock()
			prompt.poll()
			require.False(t, prompt.poll().Short)
			time.Sleep(shard.NearWait)
		}
		require.Len(t, n.OftenLate(), 1)
	})
}

// K2: 1 A sweep forgets a key whose copy lives. 2 Its writer returns. 3 C reads its copy.
func TestSchedule_K2_ASweepSparesLiveCopies(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, c *client) {
		n.config.Sweep = func() { n.Sweep(&n.keys) }
		holders := func(key string) int {
			synctest.Wait()
			return len(n.Of(&n.keys, shard.Hash([]byte(key))))
		}
		time.Sleep(time.Second / 2)
		for i := range 10_000 {
			c.keepFor(strconv.Itoa(i), time.Second)
		}
		c.keepFor("just", sweepEvery+time.Millisecond)
		gone := n.join("cy")
		gone.keep("shop/k")
		gone.keep("only")
		n.Leave(gone.Identity)
		n.join("bob").keepFor("shop/k", time.Second)
		require.Greater(t, n.Reserved(), int64(500_000))

		time.Sleep(sweepEvery)
		require.Equal(t, 2, holders("shop/k"))
		require.Equal(t, 1, holders("just"))
		require.Equal(t, 2, n.keys.entries.len())
		require.Less(t, n.Reserved(), int64(200))

		for range 2 * idleLife / time.Minute {
			time.Sleep(time.Minute)
			require.False(t, c.poll().All)
		}
		require.Equal(t, 1, holders("shop/k"))
		time.Sleep(idleLife + 2*sweepEvery)
		require.Zero(t, n.Reserved())
		require.True(t, c.poll().All)
	})
}

func TestEndedCopiesMakeRoomFirst(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, c *client) {
		n.config.Bytes = 16 << 10
		for i := range 1000 {
			c.keepFor(strconv.Itoa(i), time.Second)
			time.Sleep(time.Second / 20)
		}
		require.Zero(t, n.Counts().Displaced)
	})
}

func TestDistantHolderIsNotDemoted(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, _ *client) {
		c := &client{n: n}
		for i := range 200 {
			require.False(t, c.poll().Short)
			c.keep(strconv.Itoa(i))
			n.change(strconv.Itoa(i))
			time.Sleep(maxTrip)
		}
	})
}

func TestScopeHasEveryKeyAndTellsKindsApart(t *testing.T) {
	var s scope
	var keys []string
	for i := range 3000 {
		keys = append(keys, fmt.Sprintf("shop:%c:%d", 'p'+i/1000, i*7919%1000))
		s.add([]byte(keys[i]), nil)
	}
	for _, key := range keys {
		require.True(t, s.mayHave(key), key)
	}
	require.False(t, s.mayHave("shop:z:"))
}

func TestLimitsOfHolders(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, first *client) {
		refuses := func(user string) bool {
			c := &client{n: n, Identity: Identity{User: user}}
			_, err := c.send(0)
			return errors.Is(err, ErrFull)
		}
		for range MaxOfUser - 1 {
			n.join("ann").keep("shop/k")
		}
		require.True(t, refuses("ann"))
		for range MaxHolders - MaxOfUser {
			n.join("bob").keep("shop/k")
		}
		require.True(t, refuses("cy"))
		hash := shard.Hash([]byte("shop/k"))
		require.Len(t, n.Of(&n.keys, hash), MaxHolders)

		time.Sleep(2 * crowdedLife)
		first.poll()
		n.join("cy")
		n.join("cy").keep("shop/k")
		require.Len(t, n.Of(&n.keys, hash), 2, "a new holder inherits no keys")
		n.change("shop/k")
		require.Equal(t, hashesOf("shop/k"), first.poll().Hashes)
	})
}

func TestAFullTableCountsAKeyThatItsSweepHasTaken(t *testing.T) {
	withCopy(t, func(t *testing.T, n *node, c *client) {
		for i := 0; !n.full(); i++ {
			c.keepFor(strconv.Itoa(i), time.Second)
		}
		time.Sleep(3 * time.Second)
		require.True(t, c.keep("0"))
		n.RecallAll(&n.keys)
		require.Zero(t, n.keyBytes)
	})
}

func TestKeysKeepToTheirMemory(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	withCopy(t, func(t *testing.T, n *node, c *client) {
		time.Sleep(shard.NearWait)
		before := heap()
		for i := range 100_000 {
			c.keep(strconv.Itoa(i))
		}
		require.Less(t, heap()-before, n.config.Bytes)
		require.InDelta(t, n.config.Bytes, n.Reserved(), float64(n.config.Bytes/16))
		n.RecallAll(&n.keys)
		require.Less(t, heap()-before, n.config.Bytes/16)
		require.Zero(t, n.Counts().Bytes)
	})
}
