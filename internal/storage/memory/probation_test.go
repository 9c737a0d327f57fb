//go:build !race

package memory

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// fullOfRead returns a partition that is full of items that were read once, and their number.
func fullOfRead(t *testing.T, size int, change func(i int, it *Item)) (*Partition, int) {
	c := newCache(t, Options{Bytes: 16 * mib, MaxItem: 256 * kib, MaxPartitions: 1})
	c.VoidIf(func(_ []byte, it Item) bool { return c.Partition(0).now > 0 && string(it.Tags) == "void" })
	p := c.Partition(0)
	for i := range 32 * mib / size {
		it := Item{Value: value(size, 'o')}
		change(i, &it)
		put(t, p, fmt.Sprint("old", i), it)
		get(p, fmt.Sprint("old", i), 0)
	}
	return p, p.items
}

func TestItemsThatAreReadLaterReplaceIdleOnes(t *testing.T) {
	process.NeedsTime(t)
	for _, size := range []int{500, 4000, 100_000} {
		p, n := fullOfRead(t, size, func(int, *Item) {})
		hits := 0
		for i := range 4 * n {
			put(t, p, fmt.Sprint("new", i), Item{Value: value(size, 'n')})
			if _, ok := get(p, fmt.Sprint("new", i-n/4), 0); ok && i >= 3*n {
				hits++
			}
		}
		require.Greater(t, hits, n*95/100, "size %d", size)
	}
}

func TestDeadItemsGoBeforeLiveOnes(t *testing.T) {
	for name, kill := range map[string]func(*Item){
		"expired": func(it *Item) { it.Expires = int64(time.Second) },
		"void":    func(it *Item) { it.Tags = []byte("void") },
	} {
		p, n := fullOfRead(t, 2000, func(i int, it *Item) {
			if i%4 > 0 {
				kill(it)
			}
		})
		before := p.evictions
		for i := range n / 2 {
			put(t, p, fmt.Sprint("new", i), Item{Stored: int64(2 * time.Second), Value: value(2000, 'n')})
		}
		require.Less(t, int(p.evictions-before), n/100, name)
	}
}

// A reaper that samples less among large values makes their sets cheaper, and fails this test.
func TestExpiredLargeValuesGoBeforeLiveOnes(t *testing.T) {
	const turns, perTurn = 6, 120 // twice the memory in all
	p := newCache(t, Options{Bytes: 32 * mib, MaxItem: mib, MaxPartitions: 1}).Partition(0)
	var lasting []string
	var now int64
	for i := range turns * perTurn {
		now = int64(i/perTurn) * int64(2*time.Second)
		key := fmt.Sprint("v", i)
		it := Item{Stored: now, Accessed: now, Expires: now + int64(time.Second), Value: value(100_000, 'v')}
		if i%5 == 0 {
			it.Expires = 0
			lasting = append(lasting, key)
		}
		put(t, p, key, it)
	}
	kept := 0
	for _, key := range lasting {
		if _, ok := peek(p, key, now); ok {
			kept++
		}
	}
	require.Greater(t, kept, len(lasting)*9/10)
}

func TestIdleItemsAgeOut(t *testing.T) {
	p, n := fullOfRead(t, 2000, func(int, *Item) {})
	put(t, p, "busy", Item{})
	for i := range 10 * n {
		now := int64(i) * int64(time.Minute) / int64(n)
		put(t, p, fmt.Sprint("new", i), Item{Stored: now, Value: value(2000, 'n')})
		_, ok := get(p, "busy", now)
		require.True(t, ok)
	}
	old := 0
	p.Each(0, func(key []byte, _ Item) bool { old += bytes.Count(key, []byte("old")); return true })
	require.Less(t, old, n/10)
}
