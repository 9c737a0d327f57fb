package owner

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// Prefetch does not wait for a locked bucket.
func TestPrefetchDoesNotWait(t *testing.T) {
	cache, err := memory.New(memory.Options{Bytes: 16 << 20, MaxItem: 4096})
	require.NoError(t, err)
	defer func() { require.NoError(t, cache.Close()) }()
	k := newKeeper(16)
	w := New(Options{Keeper: k, Cache: cache, Limits: lease.DefaultLimits(), Clock: func() int64 { return 1 }})
	openAll(t, w, k)
	keys := make([][]byte, PrefetchKeys)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "key%d", i)
	}
	for i := range w.buckets {
		w.buckets[i].mu.Lock()
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.Prefetch(keys)
	}()
	select {
	case <-done:
	case <-time.After(5 * time.Second):
		t.Error("Prefetch waits for a lock")
	}
	for i := range w.buckets {
		w.buckets[i].mu.Unlock()
	}
	<-done
	w.Prefetch(nil)
	require.Zero(t, testing.AllocsPerRun(100, func() { w.Prefetch(keys) }))
	for i := range w.buckets {
		require.True(t, w.buckets[i].mu.TryLock(), "nothing stays locked")
		w.buckets[i].mu.Unlock()
	}
}

// room is a HitViewer for a number of values.
type room int

func (r *room) ViewHit([]byte, uint32, []byte) bool {
	*r--
	return *r > 0
}

// PlainHits stops when the replies are full, so that a list of large values takes no more memory than one of them.
func TestPlainHitsEndWithoutRoom(t *testing.T) {
	cache, err := memory.New(memory.Options{Bytes: 16 << 20, MaxItem: 4096})
	require.NoError(t, err)
	defer func() { require.NoError(t, cache.Close()) }()
	k := newKeeper(16)
	w := New(Options{Keeper: k, Cache: cache, Limits: lease.DefaultLimits(), Clock: func() int64 { return 1 }})
	openAll(t, w, k)
	key := []byte("k")
	_, err = w.caller().Put(1, shard.Hash(key), key, lease.Set, lease.Item{Value: key})
	require.NoError(t, err)
	for left, hits := range map[room]int{1: 1, 2: 2, 9: 3} {
		require.Equal(t, hits, w.PlainHits(1, [][]byte{key, key, key, []byte("missing"), key}, &left))
	}
}
