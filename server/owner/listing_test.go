package owner

import (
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
