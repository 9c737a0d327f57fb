package memory

// OnEvict sets a function that is called with every evicted item, under the lock of
// its partition; nil removes it. f must neither block nor call the Cache, and must not
// keep key or item. OnEvict may be called at any time.
func (c *Cache) OnEvict(f func(key []byte, it Item)) {
	hook := &f
	if f == nil {
		hook = nil
	}
	for i := range c.partitions {
		c.partitions[i].onEvict.Store(hook)
	}
}

// DemoteTo sets a second function like that of OnEvict, for a tier below this store. Call it before the first
// Put.
func (c *Cache) DemoteTo(f func(key []byte, it Item)) {
	for i := range c.partitions {
		c.partitions[i].demote = f
	}
}

// evict counts a record that is about to be evicted.
func (p *Partition) evict(r record) {
	p.evictions++
	e := &p.evicted
	if r[offMarks]&isFetched == 0 {
		e.unfetched++
	}
	if r.use() > 0 {
		e.active++
	}
	if r.expires() != 0 {
		e.expiring++
	}
	e.at, e.idle = p.now, max(0, p.now-r.time(offAccessed, p.now))
	if p.demote != nil && !r.staged() {
		p.demote(r.key(), p.item(r))
	}
	if f := p.onEvict.Load(); f != nil && !r.staged() {
		(*f)(r.key(), p.item(r))
	}
}

// reclaim counts an expired record that is about to be removed.
func (p *Partition) reclaim(r record) {
	p.reclaimed++
	if r[offMarks]&isFetched == 0 {
		p.expiredUnfetched++
	}
}

// Evictions is the part of Stats.Evictions in this partition.
func (p *Partition) Evictions() uint64 { return p.evictions }
