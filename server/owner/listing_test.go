package owner

import (
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// The receiver's index grows with the number of keys, so the first ones must not crowd into a part of it.
func TestEquallyHotKeysAreListedScattered(t *testing.T) {
	w := newOwner(t, newKeeper(1))
	now := realTime()
	for i := range 1000 {
		put(t, w, now, strconv.Itoa(i))
	}
	eighths := map[uint64]bool{}
	for _, k := range w.list(&w.shards[0], new(chore))[:100] {
		eighths[shard.Hash(k.key)>>61] = true
	}
	require.Len(t, eighths, 8)
}

// 1 A lists a bucket for the move of one shard. 2 A client stores a key in another shard. 3 That shard moves.
func TestSchedule_R24_AListingHasTheKeysSinceItsWalk(t *testing.T) {
	const oldKeys = 1000
	for newKeys, sharesWalk := range map[int]bool{1: true, 100: true, 2000: false} {
		w := newOwner(t, newKeeper(64))
		first := &w.shards[0]
		second := first.bucket.shards[1]
		keys := keysIn(w, second, oldKeys+newKeys)
		for _, key := range append(keysIn(w, first, 1), keys[:oldKeys]...) {
			put(t, w, realTime(), key)
		}
		w.list(first, new(chore))
		walk := first.bucket.listing.expiry
		inTime := walk.Stop()
		for _, key := range keys[oldKeys-1:] { // one is stored again
			put(t, w, realTime(), key)
		}
		var listed []string
		for _, k := range w.list(second, new(chore)) {
			listed = append(listed, string(k.key))
		}
		slices.Sort(keys)
		slices.Sort(listed)
		require.Equal(t, keys, listed)
		if inTime {
			require.Equal(t, sharesWalk, walk == first.bucket.listing.expiry, "%d new keys", newKeys)
		}
	}
}

func keysIn(w *Owner, s *localShard, count int) (keys []string) {
	for i := 0; len(keys) < count; i++ {
		key := strconv.Itoa(i)
		if w.shardOf(shard.Hash([]byte(key))) == s {
			keys = append(keys, key)
		}
	}
	return keys
}
