package disk

// buffer has rows that are not in a file yet.
type buffer struct {
	first uint64
	data  []byte
	ends  []int
}

// row returns the row with a number, or nil.
func (b *buffer) row(number uint64) []byte {
	i := number - b.first
	switch {
	case i >= uint64(len(b.ends)):
		return nil
	case i == 0:
		return b.data[:b.ends[0]]
	}
	return b.data[b.ends[i-1]:b.ends[i]]
}

// The methods of this file need Tier.mu, except Busy.

// fileBytes is how much is collected for one file.
func (t *Tier) fileBytes() int {
	return int(min(t.size/fileShare, max(t.memory/fileShare, 1<<20), 64<<20))
}

// bufferBytes is how much may wait while a file is written.
func (t *Tier) bufferBytes() int { return max(2*t.fileBytes(), int(min(t.size/8, 4<<20))) }

// full reports whether new rows will soon replace valid ones.
func (t *Tier) full() bool {
	indexed := t.indexed.Load()
	return (t.vol.bytes >= t.size/8*7 || indexed >= t.rowLimit()/8*7) && !t.mostlyVoid() || indexed >= t.maxRows/8*7
}

// rowLimit is how many rows the indexes have memory for, beside the places of the blocks in the files.
func (t *Tier) rowLimit() int64 {
	if t.vol == nil {
		return t.maxRows
	}
	const leastBlock, bytesPerBlock = BlockBytes / 8 * 7, 8
	blocks := min(int64(t.next.Load()-t.floor.Load()), t.vol.bytes/leastBlock)
	return max(0, t.maxRows-blocks*bytesPerBlock/bytesPerRow)
}

// mostlyVoid reports whether a compaction makes room.
func (t *Tier) mostlyVoid() bool { return t.indexed.Load() < int64(t.next.Load()-t.floor.Load())/2 }

// seenBefore leaves a trace of a key, and reports whether there was one.
func (t *Tier) seenBefore(hash uint64) bool {
	if t.traces == nil {
		t.traces = make([]uint16, t.maxRows/2+1)
	}
	at, trace := &t.traces[hash>>32*uint64(len(t.traces))>>32], uint16(hash>>16)|1
	seen := *at == trace
	*at = trace
	return seen
}

// append adds a row, given in parts, unless limit bytes wait already.
func (t *Tier) append(limit int, head, rest []byte) (number uint64, ok bool) {
	b := &t.vol.filling
	if len(b.data) >= limit {
		t.stats.Overflows++
		return 0, false
	}
	b.data = append(append(b.data, head...), rest...)
	b.ends = append(b.ends, len(b.data))
	if len(b.data) >= t.fileBytes() {
		t.vol.notify()
	}
	return t.next.Add(1) - 1, true
}

// Busy reports whether rows come faster than they are written. A nil Tier is not busy.
func (t *Tier) Busy() bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.vol != nil && len(t.vol.filling.data) >= t.fileBytes()
}
