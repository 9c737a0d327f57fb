package memory

import (
	"fmt"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// PrefetchIndex prefetches the slot at which a lookup begins, also while the table grows.
func TestPrefetchFollowsTheIndex(t *testing.T) {
	p := newCache(t, Options{Bytes: 16 * mib, MaxItem: 4096, MaxPartitions: 1}).Partition(0)
	x, changing := &p.index, 0
	for i := range 20_000 {
		key := fmt.Appendf(nil, "key%d", i)
		hash := shard.Hash(key)
		require.NoError(t, p.Put(hash, key, Item{Version: 1}))
		require.Equal(t, unsafe.Pointer(&x.bytesAt(x.home(x.part(hash)))[0]), p.homes.of(hash))
		if x.changing() {
			changing++
		}
	}
	require.Positive(t, changing)
}

// PrefetchRecord prefetches the record that the lookup reads, and changes nothing.
func TestPrefetchFindsTheRecord(t *testing.T) {
	c := newCache(t, Options{Bytes: 16 * mib, MaxItem: 4096, MaxPartitions: 1})
	p := c.Partition(0)
	const n = 10_000
	for i := range n {
		key := fmt.Appendf(nil, "key%d", i)
		require.NoError(t, p.Put(shard.Hash(key), key, Item{Version: 1, Value: key}))
	}
	before, found := c.Stats(), 0
	for i := range 2 * n { // every other one is not there
		key := fmt.Appendf(nil, "key%d", i)
		hash := shard.Hash(key)
		p.PrefetchIndex(hash)
		p.PrefetchRecord(hash)
		_, at, there := p.index.find(p.index.part(hash), key)
		require.Equal(t, i < n, there)
		if first, ok := p.index.first(p.index.part(hash)); there {
			require.True(t, ok)
			if first == at {
				found++
			}
		}
	}
	require.Greater(t, found, n*99/100, "few share a hash part")
	require.Equal(t, before, c.Stats())
}
