package owner

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
)

// newTaggingOwner returns an owner that remembers so many tag bumps.
func newTaggingOwner(t testing.TB, shards, tags int) *Owner {
	cache, err := memory.New(memory.Options{Bytes: 32 << 20, MaxItem: 64 << 10})
	require.NoError(t, err)
	limits := lease.DefaultLimits()
	limits.Tags = tags
	k := newKeeper(shards)
	w := New(Options{Keeper: k, Cache: cache, Limits: limits, Clock: realTime})
	openAll(t, w, k)
	t.Cleanup(func() {
		require.NoError(t, w.Stop(context.Background()))
		require.NoError(t, cache.Close())
	})
	return w
}

func fillTagged(t testing.TB, w *Owner, key, value string, tags ...string) lease.Reason {
	a := read(t, w, key, lease.Read{}).now(t)
	require.Equal(t, lease.Granted, a.Kind)
	return fillUnder(t, w, a.Token, key, value, tags...)
}

func fillUnder(t testing.TB, w *Owner, token lease.Token, key, value string, tags ...string) lease.Reason {
	it := lease.Item{Value: []byte(value)}
	for _, tag := range tags {
		it.Tags = lease.AppendTag(it.Tags, []byte(tag))
	}
	hash, k := hashOf(key)
	reason, err := w.caller().Fill(realTime(), hash, k, token, it, false)
	require.NoError(t, err)
	return reason
}

func bump(t testing.TB, w *Owner, tag string) {
	_, err := w.BumpTag(realTime(), []byte(tag), nil)
	require.NoError(t, err)
}

// However many tags are bumped, only the values that carry one of them are lost, and the memory for
// tags stays bounded. Each bump does the same small part of the sweep.
func TestTagBumpsCostWhatCarriedThem(t *testing.T) {
	const limit, values = 2000, 10_000
	w := newTaggingOwner(t, 64, limit)
	for i := range values {
		require.Equal(t, lease.Stored, fillTagged(t, w, fmt.Sprint("k", i), "v", fmt.Sprint("tag", i), "all"))
	}
	for i := range 10 * limit {
		before := w.sweep.done
		bump(t, w, fmt.Sprint("tag", 2*i))
		step := 0.05 / float64(len(w.buckets)) // covers 64 slots of the index, which has thousands
		require.Less(t, w.sweep.done-before, 2.0/limit+step, "bump %d", i)
		require.LessOrEqual(t, w.Stats().Tags, limit)
	}
	for i := range values {
		require.Equal(t, i%2 == 1, present(t, w, realTime(), fmt.Sprint("k", i)), "value %d", i)
	}
	require.EqualValues(t, values/2, w.cache.Stats().Items, "the sweep has removed the others")
	bump(t, w, "all")
	for i := range values {
		require.False(t, present(t, w, realTime(), fmt.Sprint("k", i)))
	}
}

// A tag is bumped, then the shard moves. The next owner has no list of tags, and needs none.
//
//	1 R1 and R2 get leases at A; R1 fills k with tag x. 2 W commits and bumps x. 3 The shard moves
//	to B. 4 R2 fills at B: rejected, because its lease ended with the epoch. 5 The shard moves back:
//	A still has k in memory, and does not show it.
func TestSchedule_H14_TagBumpedBeforeTheMove(t *testing.T) {
	from, to := newOwner(t, newKeeper(1)), newOwner(t, newKeeper(1))
	late := read(t, from, "late", lease.Read{}).now(t)
	require.Equal(t, lease.Stored, fillTagged(t, from, "k", "v0", "x"))
	bump(t, from, "x")
	h, ok := from.Leave(0, 5)
	require.True(t, ok)
	to.Close(0)
	require.NoError(t, to.Open(0, Start{Epoch: 6, Moved: &h}))
	from.Close(0)
	require.Equal(t, lease.OtherEpoch, fillUnder(t, to, late.Token, "late", "v0", "x"))
	require.Equal(t, lease.Stored, fillTagged(t, to, "k", "v1", "x"), "the bump does not concern later values")
	require.True(t, present(t, to, realTime(), "k"))

	h, ok = to.Leave(0, 6)
	require.True(t, ok)
	require.NoError(t, from.Open(0, Start{Epoch: 7, Moved: &h}))
	require.False(t, present(t, from, realTime(), "k"))
}

// Readers fill and read while writers bump the keys' tags, and others so many tags that bumps are
// forgotten all the time. After a bump, no older value is found.
func TestSchedule_H14_BumpsAreForgottenUnderLoad(t *testing.T) {
	const keys, rounds = 8, 1000
	w := newTaggingOwner(t, 16, 64)
	var rows, acknowledged [keys]atomic.Int64
	var working sync.WaitGroup
	for g := range 2 {
		working.Go(func() {
			for i := range rounds {
				k := (i + g) % keys
				hash, key := hashOf(fmt.Sprint("k", k))
				least := acknowledged[k].Load()
				var found versionView
				hit, err := w.caller().Get(realTime(), hash, key, &found)
				require.NoError(t, err)
				if hit {
					require.GreaterOrEqual(t, int64(found), least)
				} else if a := read(t, w, string(key), lease.Read{}).now(t); a.Kind == lease.Granted {
					fillUnder(t, w, a.Token, string(key), fmt.Sprint(rows[k].Load()), fmt.Sprint("tag", k))
				}
			}
		})
	}
	working.Go(func() {
		for i := range rounds {
			k := i % keys
			version := rows[k].Add(1)
			bump(t, w, fmt.Sprint("tag", k))
			acknowledged[k].Store(version)
			for n := range 10 {
				bump(t, w, fmt.Sprint("other", i, n))
			}
		}
	})
	working.Wait()
	require.Greater(t, w.Stats().FloorRises, uint64(rounds))
}

// versionView reads a value that is a number.
type versionView int64

func (v *versionView) View(it *lease.Item) {
	n, _ := strconv.ParseInt(string(it.Value), 10, 64)
	*v = versionView(n)
}

func BenchmarkBumpTag(b *testing.B) {
	for _, shards := range []int{1024, 65536} {
		b.Run(fmt.Sprint(shards, " shards"), func(b *testing.B) {
			w := newTaggingOwner(b, shards, 100_000)
			for i := range 150_000 {
				hash, key := hashOf(fmt.Sprint("k", i))
				_, err := w.caller().Put(realTime(), hash, key, lease.Set, lease.Item{Value: []byte("v")})
				require.NoError(b, err)
			}
			tag := []byte("tag 0000000")
			b.ResetTimer()
			for i := range b.N {
				_, err := w.BumpTag(realTime(), fmt.Appendf(tag[:4], "%d", i), nil)
				require.NoError(b, err)
			}
		})
	}
}
