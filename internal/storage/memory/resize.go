package memory

import "fmt"

// BudgetError means that a budget is out of bounds. Least is the smallest possible one
// now, or 0 if the budget was too large.
type BudgetError struct{ Least int64 }

func (e *BudgetError) Error() string {
	if e.Least == 0 {
		return "the memory budget is larger than the reserved address space"
	}
	return fmt.Sprintf("the memory budget is too small: the stored items need at least %d bytes", e.Least)
}

// Resize changes the budget of a cache that is in use. A smaller budget evicts, a few hundred
// records per call of within, and Resize returns after it returned the memory to the system.
// After a BudgetError nothing has changed. After another error the cache may still have more
// than the new budget, and takes no more memory.
//
// The size of a segment and the number of partitions stay those of New. The index does
// not shrink for this, so the smallest budget depends on how many items there were.
func (c *Cache) Resize(bytes int64, within Within) error {
	c.resizing.Lock()
	defer c.resizing.Unlock()
	if err := c.prepare(bytes, within); err != nil {
		return err
	}
	c.limit.Store(max(c.limit.Load(), bytes))
	c.pool.free.Add(bytes - c.pool.budget.Swap(bytes))
	for c.pool.free.Load() < 0 {
		freed, err := c.withdrawFromRichest(within, func(p *Partition) bool { return p.seg.limit > 1 })
		c.pool.give(freed)
		if err != nil {
			return err
		}
		if freed == 0 {
			break // the indexes have grown since prepare, by two segments each
		}
	}
	c.limit.Store(bytes)
	return nil
}

// prepare checks a new budget, and commits the memory for it.
func (c *Cache) prepare(bytes int64, within Within) error {
	if bytes > c.largest {
		return &BudgetError{}
	}
	var least int64
	for i := range c.partitions {
		var failed error
		if err := within(i, func(p *Partition) {
			least += int64(p.ofTables + leastRecords*p.seg.cost())
			failed = p.extend(min(c.reserved, int(bytes/int64(len(c.partitions)*p.seg.cost()))))
		}); err != nil {
			return err
		}
		if failed != nil {
			return fmt.Errorf("%w: %w", &BudgetError{}, failed)
		}
	}
	if bytes < least {
		return &BudgetError{Least: least}
	}
	return nil
}
