package memory

import (
	"bytes"
	"fmt"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// kernel imitates a system with any size of pages, on memory of Go's heap. Like Linux, it rejects an address inside a page,
// and destroys the whole last page of a call.
type kernel struct {
	t        *testing.T
	pageSize int
	mem      []byte
	// Both are indexed by page.
	committed, returned []bool
}

func newKernel(t *testing.T, pageSize, bytes int) *kernel {
	k := &kernel{t: t, pageSize: pageSize}
	pages := bytes/pageSize + 1
	heap := make([]byte, (pages+1)*pageSize)
	k.mem = heap[pageSize-k.pager().offsetInPage(heap):]
	k.committed = make([]bool, pages)
	k.returned = make([]bool, pages)
	return k
}

func (k *kernel) pager() *pager {
	commit := func(part []byte) error {
		from, to := k.pagesOfCall(part)
		for page := from; page < to; page++ {
			k.committed[page] = true
		}
		return nil
	}
	giveBack := func(part []byte) error {
		from, to := k.pagesOfCall(part)
		for page := from; page < to; page++ {
			k.returned[page] = true
			clear(k.mem[page*k.pageSize:][:k.pageSize])
		}
		return nil
	}
	return &pager{pageSize: k.pageSize, commitPages: commit, returnPages: giveBack}
}

func (k *kernel) offset(part []byte) int {
	return int(uintptr(unsafe.Pointer(unsafe.SliceData(part))) - uintptr(unsafe.Pointer(&k.mem[0])))
}

func (k *kernel) pagesOfCall(part []byte) (from, to int) {
	require.Zero(k.t, k.offset(part)%k.pageSize, "a call begins inside a page")
	require.Zero(k.t, len(part)%k.pageSize, "a call ends inside a page")
	return k.pagesOf(part)
}

// pagesOf returns the pages that a part touches.
func (k *kernel) pagesOf(part []byte) (from, to int) {
	at := k.offset(part)
	return at / k.pageSize, roundUp(at+len(part), k.pageSize) / k.pageSize
}

func (k *kernel) requireCommitted(part []byte) {
	if from, to := k.pagesOf(part); len(part) > 0 {
		require.NotContains(k.t, k.committed[from:to], false, "memory in use is not accessible")
	}
}

// storeOn returns a store whose memory is that of an imitated kernel.
func storeOn(t *testing.T, pageSize int, o Options) (*Cache, *kernel) {
	size := len(newCache(t, o).mem)
	k := newKernel(t, pageSize, size)
	o.pager = k.pager()
	o.pager.reserve = func(n int) ([]byte, error) { return k.mem[:n], nil }
	o.pager.release = func([]byte) error { return nil }
	return newCache(t, o), k
}

func forEachPageSize(t *testing.T, test func(t *testing.T, pageSize int)) {
	for _, pageSize := range []int{4 * kib, 16 * kib, 64 * kib} {
		t.Run(fmt.Sprintf("%d KiB", pageSize/kib), func(t *testing.T) { test(t, pageSize) })
	}
}

func TestThePagerSparesNeighbours(t *testing.T) {
	forEachPageSize(t, func(t *testing.T, pageSize int) {
		size := 3 * pageSize
		for from := 0; from < pageSize; from += blockSize {
			for to := from; to <= size; to += blockSize {
				k := newKernel(t, pageSize, size)
				copy(k.mem, value(size, 'x'))
				require.NoError(t, k.pager().commit(k.mem[from:to]))
				k.requireCommitted(k.mem[from:to])
				require.NoError(t, k.pager().giveBack(k.mem[from:to]))
				require.True(t, bytes.Equal(value(from, 'x'), k.mem[:from]), "before %d", from)
				require.True(t, bytes.Equal(value(size-to, 'x'), k.mem[to:size]), "behind %d", to)
				for page := range size / pageSize {
					isInside := from <= page*pageSize && (page+1)*pageSize <= to
					require.Equal(t, isInside, k.returned[page], "page %d of %d to %d", page, from, to)
				}
			}
		}
	})
}

// Segments, indexes and traces grow and shrink. What the store counts must be there, and intact.
func TestTheStoreWorksWithEachSizeOfPages(t *testing.T) {
	forEachPageSize(t, func(t *testing.T, pageSize int) {
		c, k := storeOn(t, pageSize, Options{Bytes: 3 * mib, Reserve: 6 * mib, MaxItem: 64 * kib, MaxPartitions: 2})
		require.NotZero(t, c.layout.segment%(16*kib), "segments must share pages")
		valueOf := func(i, size int) []byte { return value(size, byte(1+i%255)) }
		sizes := map[int]int{}
		check := func() {
			found := uint64(0)
			for i, size := range sizes {
				if it, ok := peek(c.Partition(i%2), fmt.Sprint(i), 0); ok {
					found++
					require.True(t, bytes.Equal(valueOf(i, size), it.Value), "item %d", i)
				}
			}
			require.EqualValues(t, c.Stats().Items, found)
			for i := range c.partitions {
				p := &c.partitions[i]
				k.requireCommitted(p.mem[:p.seg.fresh*p.seg.size])
				k.requireCommitted(p.index.slots[:p.index.bytes()])
				k.requireCommitted(p.ghosts.space[:p.ghosts.bytes])
			}
		}
		for _, step := range []struct{ budget, items, size int }{
			{3 * mib, 90_000, 20}, {6 * mib, 8_000, 900}, {2 * mib, 3_000, 900}, {5 * mib, 20_000, 200}, {2 * mib, 0, 0},
		} {
			_, err := resize(c, int64(step.budget))
			require.NoError(t, err)
			check()
			for range step.items {
				i := len(sizes)
				sizes[i] = step.size
				put(t, c.Partition(i%2), fmt.Sprint(i), Item{Value: valueOf(i, step.size)})
			}
			check()
		}
		require.Contains(t, k.returned, true)
	})
}

// Otherwise a smaller budget would leave a page of each segment resident.
func TestAPageBetweenReturnedSegmentsIsReturned(t *testing.T) {
	forEachPageSize(t, func(t *testing.T, pageSize int) {
		c, k := storeOn(t, pageSize, Options{Bytes: 3 * mib, MaxItem: 64 * kib, MaxPartitions: 1})
		p := c.Partition(0)
		for _, i := range []int{1, 3, 2} {
			p.seg.all[i].use = returned
			require.NoError(t, p.returnSegment(i))
		}
		from, to := k.pagesOf(p.mem[p.seg.size : 4*p.seg.size])
		require.NotContains(t, k.returned[from+1:to-1], false)
	})
}
