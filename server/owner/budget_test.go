package owner

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
)

func putSize(t testing.TB, w *Owner, key string, size int) {
	hash, k := hashOf(key)
	_, err := w.caller().Put(realTime(), hash, k, lease.Set, lease.Item{Value: bytes.Repeat([]byte{'x'}, size)})
	require.NoError(t, err)
}

func TestIdleIsTheLongest(t *testing.T) {
	w := newOwner(t, newKeeper(16))
	idle, err := w.Idle(realTime())
	require.NoError(t, err)
	require.Zero(t, idle)
	hash, key := hashOf("old")
	now := realTime()
	_, err = w.caller().Put(now-int64(20*time.Second), hash, key, lease.Set, lease.Item{})
	require.NoError(t, err)
	for i := range 100 {
		putSize(t, w, fmt.Sprint("k", i), 10)
	}
	idle, err = w.Idle(now)
	require.NoError(t, err)
	require.InDelta(t, 20*time.Second, idle, float64(memory.TimeStep))
}

// Commands and walks continue while the budget changes.
func TestResizeDuringCommands(t *testing.T) {
	w := newOwner(t, newKeeper(64))
	for i := range 30_000 {
		putSize(t, w, fmt.Sprint("k", i), 1000)
	}
	stop := make(chan struct{})
	var working sync.WaitGroup
	for n := range 3 {
		working.Go(func() {
			for i := n; ; i += 7 {
				select {
				case <-stop:
					return
				default:
				}
				putSize(t, w, fmt.Sprint("k", i%40_000), 500+i%1000)
				hash, key := hashOf(fmt.Sprint("k", i*13%40_000))
				_, err := w.caller().Get(realTime(), hash, key, new(discard))
				require.NoError(t, err)
			}
		})
	}
	for range 3 {
		require.NoError(t, w.Resize(18<<20))
		s := w.cache.Stats()
		require.LessOrEqual(t, s.Used, int64(18<<20))
		require.NoError(t, w.Resize(32<<20))
	}
	close(stop)
	working.Wait()
}

func TestStoppedOwnerIsNotResized(t *testing.T) {
	w := newOwner(t, newKeeper(16))
	require.NoError(t, w.Stop(context.Background()))
	_, err := w.Idle(realTime())
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorIs(t, w.Resize(30<<20), ErrUnavailable)
}

// One bucket has taken all memory when the shards of the others begin to fill, beside flushes that keep the sweeps busy.
func TestMemoryFollowsTheShards(t *testing.T) {
	w := newOwner(t, newKeeper(64))
	inFirst := func(key string) bool { hash, _ := hashOf(key); return w.shardOf(hash).bucket == &w.buckets[0] }
	for i := 0; w.cache.Stats().Evictions == 0; i++ {
		if key := fmt.Sprint("first", i); inFirst(key) {
			putSize(t, w, key, 1000)
		}
	}
	require.Greater(t, w.cache.Stats().Bytes, w.cache.Stats().Limit*85/100)
	live := func() (bytes int) {
		require.NoError(t, w.withPartition(1, func(p *memory.Partition) { bytes = p.Live() }))
		return bytes
	}
	fair := int(w.cache.Stats().Limit) / len(w.buckets)
	for i, began := 0, time.Now(); live() < fair*3/4; i++ {
		require.Less(t, time.Since(began), time.Minute)
		if key := fmt.Sprint("other", i); !inFirst(key) {
			putSize(t, w, key, 1000)
		}
		if i%10 == 0 {
			require.NoError(t, w.caller().FlushPrefix(realTime(), "unrelated:", 0, nil))
		}
	}
}
