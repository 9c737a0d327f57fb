package owner_test

import (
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
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// move is a planned move of the shard.
type move struct {
	t        *testing.T
	from, to *ownerlab.Node
	values   *owner.Copy
	batches  uint64
}

func beginMove(t *testing.T, from, to *ownerlab.Node) *move {
	to.Expect(0, from.Epoch)
	return &move{t: t, from: from, to: to, values: from.Copy(0, from.Epoch)}
}

// deliver sends a batch, twice.
func (m *move) deliver(batch []byte) error {
	m.batches++
	for range 2 {
		synctest.Wait()
		taken, err := m.to.Receive(0, m.from.Epoch, m.batches, batch)
		if err != nil {
			return err
		}
		require.True(m.t, taken)
	}
	return nil
}

func (m *move) step() (more bool) {
	batch, more := m.values.Next()
	if len(batch) > 0 {
		require.NoError(m.t, m.deliver(batch))
		m.values.Delivered()
	}
	return more
}

func (m *move) copyAll() *move {
	for m.step() {
	}
	return m
}

func (m *move) finish() { m.finishWith(m.deliver) }

func (m *move) finishWith(send func(batch []byte) error) {
	_, ok := m.from.Leave(0, m.from.Epoch)
	require.True(m.t, ok)
	moved, err := lease.DecodeHandover(m.values.SendChanges(send))
	require.NoError(m.t, err)
	m.from.Close(0)
	m.to.Serve(m.from.Epoch+1, moved)
}

// withTwo runs a test with a node that has k=v0 with the tag x, and other=v0, and a node without the shard.
func withTwo(t *testing.T, test func(t *testing.T, a, b *ownerlab.Node)) {
	bubble.Test(t, func(t *testing.T) {
		a := ownerlab.Start(t, ownerlab.Options{}).Serve(5, nil)
		a.Set("k", "v0", "x")
		a.Set("other", "v0", "y")
		test(t, a, ownerlab.Start(t, ownerlab.Options{}))
	})
}

// begin opens an intent on a key, and returns the function that commits it at some node.
func begin(n *ownerlab.Node, key string) (commit func(*ownerlab.Node)) {
	var token lease.Token
	n.Do(key, func(now int64, hash uint64, key []byte) (err error) {
		token, _, err = n.Begin(now, hash, key, owner.Intent{Length: time.Minute})
		return err
	})
	return func(n *ownerlab.Node) {
		n.Do(key, func(now int64, hash uint64, key []byte) error {
			_, err := n.End(now, hash, key, token)
			return err
		})
	}
}

func TestMoveCarriesValuesOfBothTiers(t *testing.T) {
	withTier(t, func(t *testing.T, a *ownerlab.Node, _ *memdisk.Dir) {
		a.Set("cold", "v0", "x")
		a.Evict()
		time.Sleep(time.Hour) // the clocks of the nodes differ
		a.Store("k", lease.Set, lease.Item{Value: []byte("v0"), Flags: 7, Expires: a.Now() + int64(time.Minute)})
		before, b := a.Item("k"), ownerlab.Start(t, ownerlab.Options{Dir: new(memdisk.Dir)})
		beginMove(t, a, b).copyAll().finish()
		it := b.Item("k")
		require.Equal(t, []any{"v0", uint32(7), before.Shown()}, []any{string(it.Value), it.Flags, it.Shown()})
		require.InDelta(t, time.Minute, it.Expires-b.Now(), float64(time.Millisecond))
		require.Equal(t, "v0", b.Value("cold"))
		b.Bump("x")
		require.Empty(t, b.Value("cold"))
	})
}

func TestMoveWithoutItsLastBatchIsALoss(t *testing.T) {
	for _, delivered := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			var lost []owner.Loss
			a := ownerlab.Start(t, ownerlab.Options{Lost: func(how owner.Loss, _ int) { lost = append(lost, how) }}).Serve(5, nil)
			a.Set("k", "v0")
			b := ownerlab.Start(t, ownerlab.Options{})
			m := beginMove(t, a, b)
			if delivered {
				m.copyAll().finish()
				require.Equal(t, "v0", b.Value("k"))
				require.Empty(t, lost)
				return
			}
			_, more := m.values.Next()
			require.False(t, more)
			m.values.Undelivered()
			m.finish()
			require.Empty(t, b.Value("k"))
			require.Equal(t, []owner.Loss{owner.CutShort}, lost)
		})
	}
}

func TestShortMoveCarriesTheHottestValues(t *testing.T) {
	withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
		for i := range 2000 {
			a.Set(fmt.Sprint(i), "v0")
			a.Value(fmt.Sprint(i / 2))
		}
		time.Sleep(time.Second)
		for i := range 100 {
			a.Value(fmt.Sprint(i))
		}
		m := beginMove(t, a, b)
		require.True(t, m.step())
		m.finish()
		for i := range 100 {
			require.Equal(t, "v0", b.Value(fmt.Sprint(i)))
			require.Empty(t, b.Value(fmt.Sprint(1000+i)))
		}
	})
}

// 1 A copies k=v0 to B. 2 A acknowledges a change of k. 3 B becomes the owner.
func TestHole_C11_ChangeAfterTheCopy(t *testing.T) {
	for name, change := range map[string]func(*ownerlab.Node){
		"invalidated": func(n *ownerlab.Node) { n.Void("k") },
		"filled":      func(n *ownerlab.Node) { n.Void("k"); fill(t, n, "k", grant(n, "k")) },
		"written":     func(n *ownerlab.Node) { begin(n, "k")(n) },
		"evicted, and not replaced": func(n *ownerlab.Node) {
			n.Evict()
			n.Store("k", lease.Replace, lease.Item{Value: []byte("v1")})
		},
	} {
		withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
			m := beginMove(t, a, b).copyAll()
			change(a)
			m.finish()
			require.Empty(t, b.Value("k"), name)
			require.Equal(t, "v0", b.Value("other"), name)
		})
	}
}

// 1 A copies k=v0 to B. 2 An intent on k begins at A. 3 B becomes the owner, and the intent ends there.
func TestHole_C11_IntentAfterTheCopy(t *testing.T) {
	withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
		a.Set("k", "v0")
		m := beginMove(t, a, b).copyAll()
		commit := begin(a, "k")
		m.finish()
		commit(b)
		require.Empty(t, b.Value("k"))
	})
}

// 1 A copies k=v0 to B. 2 A acknowledges an invalidation. 3 B opens the shard, and has not been told.
func TestHole_C11_MoveFails(t *testing.T) {
	for name, fail := range map[string]func(*move){
		"the sender dies": func(m *move) { m.to.Serve(6, nil) },
		"a batch is lost": func(m *move) { m.values.Next(); m.finish() },
		"cancelled, then moved": func(m *move) {
			m.from.Epoch++
			m.from.Raise(0, m.from.Epoch)
			beginMove(m.t, m.from, m.to).copyAll().finish()
		},
	} {
		withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
			m := beginMove(t, a, b).copyAll()
			a.Void("k")
			fail(m)
			require.Empty(t, b.Value("k"), name)
		})
	}
}

func TestHole_C11_TooManyChanges(t *testing.T) {
	withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
		m := beginMove(t, a, b).copyAll()
		for i := range 9000 {
			a.Void(fmt.Sprintf("%250d", i))
		}
		a.Void("k")
		m.finish()
		require.Empty(t, b.Value("k"))
	})
}

// 1 A copies an item with the tag x to B. 2 A acknowledges `lt x`, or a flush. 3 B becomes the owner.
func TestSchedule_H14b_TagOrFlushAfterTheCopy(t *testing.T) {
	withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
		m := beginMove(t, a, b).copyAll()
		a.Bump("x")
		m.finish()
		require.Empty(t, b.Value("k"))
		require.Equal(t, "v0", b.Value("other"))

		m = beginMove(t, b, a).copyAll()
		require.NoError(t, b.Flush(b.Now(), 0, nil))
		m.finish()
		require.Empty(t, a.Value("other"))
	})
}

// 1 A has k=v0, in memory or on disk, and loses the shard. 2 k is invalidated at B. 3 The shard returns with values.
func TestHole_C5_ValuesOfAnEarlierTenure(t *testing.T) {
	withTier(t, func(t *testing.T, a *ownerlab.Node, _ *memdisk.Dir) {
		a.Set("on disk", "v0")
		a.Evict()
		a.Set("k", "v0")
		a.Close(0)
		b := ownerlab.Start(t, ownerlab.Options{}).Serve(6, nil)
		b.Set("other", "v1")
		beginMove(t, b, a).copyAll().finish()
		require.Empty(t, a.Value("k")+a.Value("on disk"))
		require.Equal(t, "v1", a.Value("other"))
	})
}

// 1 The shard moves from A to B; A lags behind. 2 It moves back at once. 3 A applies the first move. 4 A batch arrives once more.
func TestSchedule_R6_ValuesThereAndBack(t *testing.T) {
	withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
		beginMove(t, a, b).copyAll()
		h, _ := a.Leave(0, 5)
		back := beginMove(t, b.Serve(6, &h), a)
		batch, _ := back.values.Next()
		for _, closed := range []bool{false, true} {
			taken, err := a.Receive(0, 6, 1, batch)
			require.NoError(t, err)
			require.Equal(t, closed, taken)
			a.Close(0)
		}
		back.finish()
		synctest.Wait()
		require.Equal(t, "v0", a.Value("k"))
		a.Void("k")
		_, err := a.Receive(0, 6, 2, batch)
		require.Error(t, err)
		require.Empty(t, a.Value("k"))
	})
}

// 1 A makes a batch in which k has 8 s left. 2 B is paused for 2 s. 3 B takes the batch.
func TestSchedule_H14f_ABatchIsDelayed(t *testing.T) {
	const ttl = 8 * time.Second
	withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
		time.Sleep(time.Hour)
		end := time.Now().Add(ttl)
		store := func(key string) {
			a.Store(key, lease.Set, lease.Item{Value: []byte("v0"), Expires: a.Now() + int64(time.Until(end))})
		}
		values := beginMove(t, a, b).values
		keys := []string{"in the first batch", "in the second"}
		for i, key := range keys {
			store(key)
			batch, _ := values.Next()
			time.Sleep(2 * time.Second)
			b.Expect(0, a.Epoch) // a copy of the question whether B is ready, which was delayed too
			taken, err := b.Receive(0, a.Epoch, uint64(i+1), batch)
			require.NoError(t, err)
			require.True(t, taken)
		}
		(&move{t: t, from: a, to: b, values: values}).finish()

		time.Sleep(time.Until(end) - time.Millisecond)
		for _, key := range keys {
			require.Equal(t, "v0", b.Value(key), key)
		}
		time.Sleep(time.Millisecond)
		for _, key := range keys {
			require.Empty(t, b.Value(key), key)
		}
	})
}

// 1 A has a flush that is due in 8 s. 2 The handover takes 2 s, so B flushes after 10 s.
func TestSchedule_H14f_AHandoverDelaysAFlush(t *testing.T) {
	withTwo(t, func(t *testing.T, a, b *ownerlab.Node) {
		beginMove(t, a, b).copyAll()
		require.NoError(t, a.Flush(a.Now(), a.Now()+int64(8*time.Second), nil))
		h, ok := a.Leave(0, a.Epoch)
		require.True(t, ok)
		time.Sleep(2 * time.Second)
		b.Serve(a.Epoch+1, &h)
		time.Sleep(6 * time.Second)
		require.Empty(t, b.Value("k"))
	})
}

func TestMergedPrefixFloorsVoidCopiedValues(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := ownerlab.Start(t, ownerlab.Options{}).Serve(1, nil), ownerlab.Start(t, ownerlab.Options{})
		a.Set("gone7:1", "v0")
		a.Set("other:1", "v0")
		m := beginMove(t, a, b).copyAll()
		flushOthers(t, a)
		m.finish()
		require.Equal(t, []string{"", "v0"}, []string{b.Value("gone7:1"), b.Value("other:1")})
	})
}

// The values of a cancelled move would otherwise take memory, and a share of it, until the shard came here.
func TestValuesOfACancelledMoveAreFreed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := ownerlab.Start(t, ownerlab.Options{}).Serve(1, nil), ownerlab.Start(t, ownerlab.Options{})
		for i := range 20 {
			a.Set(fmt.Sprint("k", i), strings.Repeat("x", 2000))
		}
		beginMove(t, a, b).copyAll()
		learn := func(node string, epoch shard.Epoch) int64 {
			b.DropOvertaken(&shard.Map{Nodes: []shard.Node{{ID: node}}, Owners: []shard.Owner{0}, Epochs: []shard.Epoch{epoch}}, "b")
			synctest.Wait()
			return b.Cache.Stats().Items
		}
		require.EqualValues(t, 20, learn("a", 1), "the move is under way")
		require.EqualValues(t, 20, learn("b", 2), "it is done")
		require.Zero(t, learn("a", 2))
		_, err := b.Receive(0, 1, 1, nil)
		require.Error(t, err, "a late batch does not begin it again")
	})
}
