package disk

// Stats describes a Tier. Counters are since the start of the process.
type Stats struct {
	On            bool
	Fault         error // why it has switched itself off; nil if it has not
	Size, Bytes   int64 // the limit for the files, and their size
	Rows, MaxRows int64 // entries of the indexes, and how many fit into their memory

	Reads        uint64 // rows, also those that were not in a file yet
	Timeouts     uint64 // rows whose read took too long, so that they were misses
	Writes       uint64 // rows
	WrittenBytes uint64
	NotReused    uint64 // values that a full tier did not admit
	Overflows    uint64 // values that came faster than the disk wrote
	Compactions  uint64 // files whose valid rows were written again
	Faults       uint64
}

// Stats returns the current figures.
func (t *Tier) Stats() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stats
	s.Size, s.MaxRows = t.size, t.rowLimit()
	if t.vol != nil {
		s.On, s.Bytes, s.Rows = true, t.vol.bytes, t.indexed.Load()
	}
	return s
}
