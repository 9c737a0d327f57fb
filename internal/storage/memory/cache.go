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
	// keys; 0 = as many as are useful. Partitions do not share memory, so that of a
	// partition without keys is wasted.
	MaxPartitions int

	// Reserve is how much address space to reserve, so that Resize can raise the budget;
	// 0 = Bytes. If the system refuses that much, New reserves less.
	Reserve int64
}

// Cache is a set of partitions under one budget.
type Cache struct {
	limit      atomic.Int64
	mem        []byte
	layout     layout
	reserved   int // segments of each partition that have address space
	partitions []Partition
	published  []published

	resizing  sync.Mutex
	share     int // segments of each partition within the budget
	committed int // segments of each partition that may be accessed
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
	most := maxPartitions
	for o.MaxPartitions > 0 && most > o.MaxPartitions {
		most /= 2
	}
	l, err := layoutFor(o.Bytes, o.MaxItem, most)
	if err != nil {
		return nil, err
	}
	c := &Cache{
		layout:     l,
		share:      l.segments,
		partitions: make([]Partition, l.partitions),
		published:  make([]published, l.partitions),
	}
	c.limit.Store(o.Bytes)
	if err := c.reserve(o.Reserve); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("cannot reserve %d bytes of memory: %w", o.Bytes, err)
	}
	for i := range c.partitions {
		records, index, ghosts := c.space(i)
		if err := c.partitions[i].init(records, index, ghosts, l, o, &c.published[i]); err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("cannot use %d bytes of memory: %w", o.Bytes, err)
		}
	}
	return c, nil
}

// reserve reserves as much of the address space as the system grants, and commits what
// the budget covers.
func (c *Cache) reserve(bytes int64) (err error) {
	l := &c.layout
	c.reserved = l.segments
	if growable {
		c.reserved = max(l.segments, int(min(bytes, 8*maxBudget)/int64(l.partitions)/int64(l.segment)))
	}
	for {
		_, _, each := c.strides()
		c.mem, err = mapMemory(l.partitions * each)
		if err == nil {
			break
		}
		if c.reserved == l.segments {
			return err
		}
		c.reserved = max(l.segments, c.reserved/2)
	}
	return c.commit(l.segments)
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
	index = records / indexShare / pageSize * pageSize
	return records, index, records + index + records/ghostShare/pageSize*pageSize
}

// commit makes the first segments of every partition accessible.
func (c *Cache) commit(segments int) error {
	size := c.layout.segment
	for i := range c.partitions {
		records, _, _ := c.space(i)
		if err := commitMemory(records[c.committed*size : segments*size]); err != nil {
			return err
		}
	}
	c.committed = segments
	return nil
}

// Partitions is the number of partitions, a power of two from 1 to 64.
func (c *Cache) Partitions() int { return len(c.partitions) }

// Partition returns partition i, from 0 to Partitions less one. The caller chooses the
// partition of a key, which must always be the same.
func (c *Cache) Partition(i int) *Partition { return &c.partitions[i] }

// Close returns all memory to the system. After it only Stats may be called, and Close,
// which then does nothing.
func (c *Cache) Close() error {
	if c.mem == nil {
		return nil
	}
	mem := c.mem
	c.mem = nil
	for i := range c.partitions {
		p := &c.partitions[i]
		p.mem, p.index = nil, index{} // a late use panics instead of touching unmapped memory
	}
	if err := unmapMemory(mem); err != nil {
		return fmt.Errorf("unmap the store: %w", err)
	}
	return nil
}

// layout divides a budget.
type layout struct {
	partitions int
	segments   int // per partition
	segment    int // bytes, a multiple of pageSize
}

const (
	maxPartitions = 64
	// minSegments is how many segments a partition needs: one for the index, one being
	// filled, and enough others that eviction has a choice.
	minSegments = 8
	// With fewer than goodSegments, rounding the index up to whole segments costs several
	// percent. With fewer than fewPartitions, callers wait for each other's locks.
	goodSegments  = 16
	fewPartitions = 8

	// The index and the traces may take one segment in indexShare.
	indexShare = 2

	pageSize     = 4096     // the unit in which the system provides memory
	smallSegment = 64 << 10 // a smaller one holds too few records to choose from
	largeSegment = 1 << 20  // a larger one takes too long to clean

	perSegmentBytes = 56 // segment plus its place in the free list
	maxMaxItem      = 1 << 30
	maxBudget       = 1 << 40
)

func layoutFor(budget int64, maxItem, most int) (layout, error) {
	if maxItem < 0 || maxItem > maxMaxItem {
		return layout{}, fmt.Errorf("the maximum item size of %d bytes is out of range: the limit is %d", maxItem, maxMaxItem)
	}
	largest := roundUp(stagedHead+maxItem, pageSize)
	for n := most; n >= 1; n /= 2 {
		each := budget / int64(n)
		l := layout{partitions: n}
		l.segment = max(largest, int(min(max(each/64/pageSize*pageSize, smallSegment), largeSegment)))
		l.segments = int(each / int64(l.segment+perSegmentBytes))
		if l.segments < minSegments || n > fewPartitions && l.segments < goodSegments {
			continue
		}
		// The remainder of the division makes the segments a little larger.
		l.segment = int(each/int64(l.segments)-perSegmentBytes) / pageSize * pageSize
		if budget > maxBudget {
			return layout{}, errors.New("the memory budget is too large: the limit is 1 TiB")
		}
		return l, nil
	}
	need := int64(minSegments * (max(largest, smallSegment) + perSegmentBytes))
	return layout{}, fmt.Errorf("a memory budget of %d bytes is too small: with items of up to %d bytes it takes at least %d", budget, maxItem, need)
}

func roundUp(n, to int) int { return (n + to - 1) / to * to }
