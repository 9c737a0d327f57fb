package memory

import "sync/atomic"

// A partition's share of the budget is the segments that it may open, plus the memory of its index and its
// traces. It begins with one segment, and takes more from the pool when it needs them. So no item is evicted while
// the pool has a segment left, however the keys are spread.
//
// The weights matter only when memory is scarce. Each partition has a fair share, in proportion to its
// weight. Beyond it, the partition takes from the pool only what spares it an eviction. Below it, a partition
// that finds the pool empty asks for Cache.Balance.
//
// INVARIANT: the shares and pool.free add up to the budget, except for the one segment that Balance or Resize is moving.

// pool is the part of the budget that belongs to no partition.
type pool struct {
	budget  atomic.Int64
	free    atomic.Int64 // negative while the budget shrinks
	weights atomic.Int64 // of all partitions
	stock   int64        // see low
	crowded func()       // see OnCrowded; may be nil
}

func (p *pool) take(bytes int) bool {
	for {
		free := p.free.Load()
		if free < int64(bytes) {
			return false
		}
		if p.free.CompareAndSwap(free, free-int64(bytes)) {
			return true
		}
	}
}

// low reports whether the pool could not give each partition another segment.
func (p *pool) low() bool { return p.free.Load() < p.stock }

func (p *pool) give(bytes int) { p.free.Add(int64(bytes)) }

// leastRecords is how many segments a partition needs to evict well: one that is being filled, one to
// sweep, and one more so that eviction has a choice.
const leastRecords = 3

// OnCrowded sets a function that is called, under the lock of a partition, when that evicts although it has less
// than its fair share. f must not block, and has to see to it that Balance is called. Call OnCrowded before the first Put.
func (c *Cache) OnCrowded(f func()) { c.pool.crowded = f }

// SetWeight says how many of the keys belong to this partition, in any unit. All weights are 1 at first. Call
// Cache.Balance after a change.
func (p *Partition) SetWeight(weight int) {
	p.pool.weights.Add(int64(weight - p.weight))
	p.weight = weight
}

// share returns the partition's part of the budget, in bytes.
func (p *Partition) share() int { return p.seg.limit*p.seg.cost() + p.ofTables }

// excess returns by how many bytes the share is above the fair one. It is negative below it.
func (p *Partition) excess() int {
	fair := p.pool.budget.Load() * int64(p.weight) / max(1, p.pool.weights.Load())
	return p.share() - int(fair)
}

// entitled reports whether one more segment is within the fair share.
func (p *Partition) entitled() bool {
	return p.excess() <= -p.seg.cost() || p.seg.limit < p.fewestSegments()
}

// fewestSegments is how many segments the partition may keep, however small its fair share is.
func (p *Partition) fewestSegments() int {
	if p.weight == 0 {
		return 1
	}
	return leastRecords
}

// grow adds a segment from the pool to the share, and reports whether there was one.
func (p *Partition) grow() bool {
	return p.pool.take(p.seg.cost()) && p.accept()
}

// accept adds a segment to the share. If there is no address space for it, accept puts it into the pool, and returns false.
func (p *Partition) accept() bool {
	s := &p.seg
	if s.limit == len(s.all) {
		more := min(s.limit+s.limit/8+1, len(p.mem)/s.size)
		if more == s.limit || p.extend(more) != nil {
			p.pool.give(s.cost())
			return false
		}
	}
	s.limit++
	return true
}

// extend makes the first n segments usable. It moves the table of segments, so no caller may hold a pointer into that.
func (p *Partition) extend(n int) error {
	s := &p.seg
	if n <= len(s.all) {
		return nil
	}
	if err := p.pager.commit(p.mem[len(s.all)*s.size : n*s.size]); err != nil {
		return err
	}
	s.all = append(make([]segment, 0, n), s.all...)[:n]
	s.free = append(make([]uint32, 0, n), s.free...)
	s.returned = append(make([]uint32, 0, n), s.returned...)
	return nil
}

// askForMore asks the pool for memory, when the partition is about to evict because the pool is empty.
func (p *Partition) askForMore() {
	if !p.asked && p.pool.crowded != nil && p.entitled() {
		p.asked = true
		p.pool.crowded()
	}
}
