package memory

import "fmt"

// Within runs a function while it holds the lock of a partition, as rule 1 of the package requires. Its error
// stops the caller.
type Within func(partition int, f func(*Partition)) error

// Balance takes memory from the partitions that have more than their fair share. First they return to the pool what they
// can spare without evicting, and so do the others while the pool is low. If it is empty even then, the former evict
// for those that have asked for more (OnCrowded).
// Each call of within handles a few hundred records.
func (c *Cache) Balance(within Within) error {
	c.resizing.Lock()
	defer c.resizing.Unlock()
	if c.mem == nil {
		return nil
	}
	for i := range c.partitions {
		if err := c.trim(i, within); err != nil {
			return err
		}
	}
	for i := range c.partitions {
		if err := c.relieve(i, within); err != nil {
			return err
		}
	}
	return nil
}

// trim returns to the pool what a partition does not use, and either is not due or others may soon need. It ends even if
// puts take that back as fast.
func (c *Cache) trim(i int, within Within) error {
	for more := true; more; { // otherwise only puts make the index shrink, and there may be no more
		if err := within(i, func(p *Partition) {
			x := &p.index
			more = p.excess() > 0 && (x.wanted() < x.high || x.changing() && x.shrinking)
			if more {
				p.resizeIndex()
				p.publish()
			}
		}); err != nil {
			return err
		}
	}
	returned := 0
	offer := func(p *Partition) bool {
		if p.excess() <= 0 && !c.pool.low() || p.seg.limit <= p.fewestSegments() || returned >= len(p.seg.all) {
			return false
		}
		return p.seg.prepareSpare()
	}
	for ; ; returned++ {
		bytes, err := c.withdraw(i, within, offer)
		c.pool.give(bytes)
		if bytes == 0 || err != nil {
			return err
		}
	}
}

// relieve moves segments to a partition that has asked for more, until it has its fair share or no other one is better off.
// They do not go through the pool, from where the partition that gave them would take them back.
func (c *Cache) relieve(i int, within Within) error {
	var wants, starved bool
	var excess int
	look := func(p *Partition) {
		wants = p.entitled() && p.seg.limit < c.reserved && c.pool.free.Load() < int64(p.seg.cost())
		starved, excess = p.seg.limit < p.fewestSegments(), p.excess()
	}
	err := within(i, func(p *Partition) {
		if p.asked {
			p.asked = false
			look(p)
		}
	})
	better := func(p *Partition) bool {
		return p.seg.limit > p.fewestSegments() && (starved || p.excess() > excess+p.seg.cost())
	}
	for wants && err == nil {
		var bytes int
		if bytes, err = c.withdrawFromRichest(within, better); bytes == 0 || err != nil {
			c.pool.give(bytes)
			break
		}
		err = within(i, func(p *Partition) {
			wants = p.accept()
			if wants {
				look(p)
			}
		})
		if err != nil {
			c.pool.give(bytes)
		}
	}
	return err
}

// withdrawFromRichest is withdraw for the partition that is furthest above its fair share, among those that may give.
func (c *Cache) withdrawFromRichest(within Within, may func(*Partition) bool) (bytes int, err error) {
	for {
		richest, most := -1, 0
		for i := range c.partitions {
			if err := within(i, func(p *Partition) {
				if may(p) && (richest < 0 || p.excess() > most) {
					richest, most = i, p.excess()
				}
			}); err != nil {
				return 0, err
			}
		}
		if richest < 0 {
			return 0, nil
		}
		if bytes, err = c.withdraw(richest, within, may); bytes > 0 || err != nil { // otherwise it has changed since
			return bytes, err
		}
	}
}

// withdraw takes a segment out of a partition's share, if it may give one, and returns its memory to the system. The
// caller has to pass the bytes on, also after an error. The partition's puts then do the rest of the work.
func (c *Cache) withdraw(i int, within Within, may func(*Partition) bool) (bytes int, err error) {
	err = within(i, func(p *Partition) {
		if may(p) {
			p.seg.limit--
			bytes = p.seg.cost()
		}
	})
	for more := bytes > 0; more && err == nil; {
		var failed error
		err = within(i, func(p *Partition) {
			failed = p.keepToShare()
			more = p.seg.opened() > p.seg.limit
			p.publish()
		})
		if failed != nil {
			err = fmt.Errorf("return memory to the system: %w", failed)
		}
	}
	return bytes, err
}
