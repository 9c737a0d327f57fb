package owner

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// withValue runs a test, in simulated time, on an Owner that has just stored k.
func withValue(t *testing.T, test func(t *testing.T, w *Owner, grants func() bool)) {
	bubble.Test(t, func(t *testing.T) {
		cache, err := memory.New(memory.Options{Bytes: 32 << 20, MaxItem: 64 << 10})
		require.NoError(t, err)
		defer cache.Close()
		k, origin := newKeeper(1), time.Now().Add(-time.Hour)
		w := New(Options{Keeper: k, Cache: cache, Limits: lease.DefaultLimits(), Clock: func() int64 { return int64(time.Since(origin)) }})
		openAll(t, w, k)
		hash, key := hashOf("k")
		_, err = w.Put(w.clock(), hash, key, lease.Set, lease.Item{Value: []byte("v"), Expires: w.clock() + int64(time.Second)})
		require.NoError(t, err)
		test(t, w, func() bool {
			r := newReader()
			require.NoError(t, w.Lease(w.clock(), hash, key, lease.Read{Near: w.NearCopies()}, r))
			a := r.now(t)
			require.Equal(t, lease.Hit, a.Kind)
			return a.Near
		})
		require.NoError(t, w.Stop(t.Context()))
	})
}

// K2: 1 The owner evicts k, and the note with it. 2 W is answered at once. 3 C reads v0.
func TestSchedule_K2_NoteOutlivesTheValue(t *testing.T) {
	withValue(t, func(t *testing.T, w *Owner, grants func() bool) {
		time.Sleep(settleTime - time.Millisecond)
		require.False(t, grants())
		time.Sleep(time.Millisecond)
		require.True(t, grants())

		hash, key := hashOf("k")
		require.True(t, w.shards[0].store.Delete(hash, key))
		by, r := Caller{Owner: w}, newReader()
		require.NoError(t, w.Lease(w.clock(), hash, key, lease.Read{}, r))
		_, _, err := by.Abort(w.clock(), hash, key, lease.Ends{Token: r.now(t).Token})
		require.NoError(t, err)
		_, err = by.Invalidate(w.clock(), hash+1, []byte("other"), 0)
		require.NoError(t, err)
		require.False(t, by.Holds(), "readers, and writers of other keys, do not wait")
		_, err = by.Invalidate(w.clock(), hash, key, 0)
		require.NoError(t, err)
		require.Equal(t, shard.NearWait, by.TakeHold().Left())
	})
}

// K7: 1 The owner grants in the last millisecond of its session or proof. 2 Another answers W, or the bound ends. 3 C reads v0.
func TestSchedule_K7_GrantEndsInTime(t *testing.T) {
	for name, endIn := range map[string]func(w *Owner, d time.Duration){
		"session": func(w *Owner, d time.Duration) { w.Extend(1, w.clock()+int64(d)) },
		"proof": func(w *Owner, d time.Duration) {
			w.Followed().Set([]lease.FollowedPrefix{{Prefix: "other"}, {Prefix: "k", Until: w.clock() + int64(d)}})
		},
		"time to live": func(_ *Owner, d time.Duration) { time.Sleep(time.Second - settleTime - d) },
	} {
		withValue(t, func(t *testing.T, w *Owner, grants func() bool) {
			time.Sleep(settleTime)
			endIn(w, 2*shard.NearWait)
			require.True(t, grants(), name)
			time.Sleep(2*shard.NearWait - shard.NearLength)
			require.False(t, grants(), name)
		})
	}
}

func TestNearNotesAreBoundedAndComplete(t *testing.T) {
	var notes nearNotes
	rng, ends, refused := rand.New(rand.NewPCG(1, 2)), map[uint64]time.Duration{}, 0
	for at := time.Duration(0); at < 5*time.Second; at += time.Duration(rng.IntN(200)) * time.Microsecond {
		if rng.IntN(2000) == 0 {
			at += time.Duration(rng.IntN(100)) * time.Millisecond
		}
		if hash := rng.Uint64N(2000); notes.add(at, hash) {
			ends[hash] = at + shard.NearWait
		} else {
			refused++
		}
		hash := rng.Uint64N(2000)
		require.Equal(t, max(ends[hash], at), max(notes.endOf(at, hash), at))
		require.LessOrEqual(t, len(notes.newer)+len(notes.older), 2*maxNearKeys)
	}
	require.Positive(t, refused)
}
