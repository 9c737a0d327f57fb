package memory

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// DefaultMaxItem is the largest value in bytes unless Options.MaxItem is set.
const DefaultMaxItem = 1 << 20

// Options configure a Cache.
type Options struct {
	Bytes   int64 // budget of everything: records, index, directory
	MaxItem int   // largest value in bytes; 0 = DefaultMaxItem

	// Hash must return the hash that callers pass with the same key to the methods of
	// Partition; nil = xxhash.Sum64. Records do not store their hash, so the cache calls Hash
	// when it moves or evicts one. Reads do not call it.
	Hash func(key []byte) uint64

	// MaxPartitions bounds the number of partitions, for a caller that has few groups of
	// keys; 0 = as many as are useful. A partition without keys wastes one segment.
	MaxPartitions int

	// Reserve is how much address space to reserve, so that Resize can raise the budget;
	// 0 = Bytes. If the system refuses that much, New reserves less.
	Reserve int64

	pager *pager // nil is the system's
}

// Cache is a set of partitions under one budget.
type Cache struct {
	limit      atomic.Int64 // the budget that is kept: a smaller one counts once Resize has reached it
	largest    int64        // the largest possible budget
	pool       pool
	pager      *pager
	mem        []byte
	layout     layout
	reserved   int // segments of each partition that have address space
	partitions []Partition
	published  []published

	resizing sync.Mutex // held by Resize, Balance and Close
}

// New makes an empty cache. It reserves address space for the whole budget,
// but memory is taken only as items come.
func New(o Options) (*Cache, error) {
	if o.Hash == nil {
		o.Hash = xxhash.Sum64
	}
	if o.MaxItem == 0 {
		o.MaxItem = DefaultMaxItem
	}
	if o.pager == nil {
		o.pager = systemPager()
	}
	most := maxPartitions
	for o.MaxPartitions > 0 && most > o.MaxPartitions {
		most /= 2
	}
	l, err := layoutFor(o.Bytes, o.MaxItem, most)
	if err != nil {
		return nil, err
	}
	c := &Cache{
		pager:      o.pager,
		layout:     l,
		partitions: make([]Partition, l.partitions),
		published:  make([]published, l.partitions),
	}
	c.limit.Store(o.Bytes)
	c.pool.budget.Store(o.Bytes)
	c.pool.free.Store(o.Bytes)
	c.pool.stock = int64(l.partitions) * int64(l.segment+perSegmentBytes)
	if err := c.reserve(o.Bytes, max(o.Bytes, o.Reserve)); err != nil {
		return nil, fmt.Errorf("cannot reserve %d bytes of memory: %w", o.Bytes, err)
	}
	for i := range c.partitions {
		records, index, ghosts := c.space(i)
		if err := c.partitions[i].init(records, index, ghosts, l, o, &c.pool, &c.published[i]); err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("cannot use %d bytes of memory: %w", o.Bytes, err)
		}
	}
	return c, nil
}

// reserve reserves address space, so that one partition can take the whole budget, and all together the
// largest one. If the system refuses that much, it reserves less.
func (c *Cache) reserve(budget, largest int64) (err error) {
	l := &c.layout
	c.reserved = l.segments
	if growable {
		each := max(min(budget, maxShare), min(largest, 8*maxBudget)/int64(l.partitions))
		c.reserved = max(l.segments, int(each/int64(l.segment)))
	}
	for {
		_, _, each := c.strides()
		if c.mem, err = c.pager.reserve(l.partitions * each); err == nil {
			c.largest = max(budget, min(largest, int64(l.partitions)*int64(c.reserved+1)*int64(l.segment)-1))
			return nil
		}
		if c.reserved == l.segments {
			return err
		}
		c.reserved = max(l.segments, c.reserved/2)
	}
}

// space returns a partition's part of the address space.
func (c *Cache) space(i int) (records, index, ghosts []byte) {
	n, ofIndex, each := c.strides()
	mem := c.mem[i*each : (i+1)*each : (i+1)*each]
	return mem[:n:n], mem[n : n+ofIndex : n+ofIndex], mem[n+ofIndex:]
}

// strides returns the length of a partition's address space: for records, for the index,
// and all of it, which includes the traces.
func (c *Cache) strides() (records, index, all int) {
	records = c.reserved * c.layout.segment
	index = records / indexShare / blockSize * blockSize
	return records, index, records + index + records/ghostShare/blockSize*blockSize
}

// Partitions is the number of partitions, a power of two from 1 to 64.
func (c *Cache) Partitions() int { return len(c.partitions) }

// Partition returns partition i, from 0 to Partitions less one. The caller chooses the
// partition of a key, which must always be the same.
func (c *Cache) Partition(i int) *Partition { return &c.partitions[i] }

// Close returns all memory to the system. After it only Stats may be called, and Close,
// which then does nothing.
func (c *Cache) Close() error {
	c.resizing.Lock()
	defer c.resizing.Unlock()
	if c.mem == nil {
		return nil
	}
	mem := c.mem
	c.mem = nil
	for i := range c.partitions {
		p := &c.partitions[i]
		p.mem, p.index = nil, index{} // a late use panics instead of touching unmapped memory
	}
	if err := c.pager.release(mem); err != nil {
		return fmt.Errorf("unmap the store: %w", err)
	}
	return nil
}

// layout divides a budget.
type layout struct {
	partitions int
	segments   int // per partition, if all have the same share
	segment    int // bytes, a multiple of blockSize
}

const (
	maxPartitions = 64
	// minSegments is how many segments a partition needs: one for the index, one being
	// filled, and enough others that eviction has a choice.
	minSegments = 8
	// With fewer than goodSegments, those that are being filled waste several
	// percent. With fewer than fewPartitions, callers wait for each other's locks.
	goodSegments  = 16
	fewPartitions = 8

	// The index and the traces may take one byte in indexShare.
	indexShare = 2

	blockSize    = 4096     // the unit of the layout on every system; pages may be larger
	smallSegment = 64 << 10 // a smaller one holds too few records to choose from
	largeSegment = 1 << 20  // bytes of values; a larger one takes too long to clean
	// A budget is divided into at least fewSegments, unless its items are too large for that. More and smaller
	// ones would waste more: the last record leaves a gap in each.
	fewSegments = 40

	perSegmentBytes = 64 // segment plus its place in the free list
	maxMaxItem      = 1 << 30
	maxBudget       = 1 << 40
	// maxShare limits the address space that lets one partition take the whole budget. Locations
	// in more of it would leave too few bits of an index entry to the hash.
	maxShare = 32 << 30
)

func layoutFor(budget int64, maxItem, most int) (layout, error) {
	if maxItem < 0 || maxItem > maxMaxItem {
		return layout{}, fmt.Errorf("the maximum item size of %d bytes is out of range: the limit is %d", maxItem, maxMaxItem)
	}
	if budget > maxBudget {
		return layout{}, errors.New("the memory budget is too large: the limit is 1 TiB")
	}
	least := max(roundUp(stagedHead+maxItem, blockSize), smallSegment)
	good := min(budget/fewSegments/blockSize*blockSize, int64(roundUp(stagedHead+largeSegment, blockSize)))
	l := layout{segment: max(least, int(good))}
	for l.partitions = most; l.partitions >= 1; l.partitions /= 2 {
		l.segments = int(budget / int64(l.partitions) / int64(l.segment+perSegmentBytes))
		if l.segments >= goodSegments || l.segments >= minSegments && l.partitions <= fewPartitions {
			return l, nil
		}
	}
	need := int64(minSegments) * int64(least+perSegmentBytes)
	return layout{}, fmt.Errorf("a memory budget of %d bytes is too small: with items of up to %d bytes it takes at least %d", budget, maxItem, need)
}

func roundUp(n, to int) int { return (n + to - 1) / to * to }
