package disk

import (
	"encoding/binary"
	"slices"
)

// Index names the rows of one shard's keys. The caller serializes all calls on it. The zero Index is
// that of a node without a tier, and stays empty.
//
// An entry has the high half of the key's hash, and the low half of the row's number. So keys may
// share an entry, and the reader of a row must compare its key. That can lose a row, and never brings one back:
// whatever removes or replaces the entry for one of the keys does so for all.
type Index struct {
	tier *Tier
	rows map[uint32]uint32
}

// NewIndex returns an empty index. t may be nil.
func (t *Tier) NewIndex() Index { return Index{tier: t} }

// Len returns the number of entries.
func (x *Index) Len() int { return len(x.rows) }

// Find returns the number of a key's row.
func (x *Index) Find(hash uint64) (number uint64, ok bool) {
	low, ok := x.rows[uint32(hash>>32)]
	if !ok {
		return 0, false
	}
	return x.tier.number(low)
}

// number completes the low half of a row's number, and reports whether the row exists.
func (t *Tier) number(low uint32) (uint64, bool) {
	next := t.next.Load()
	number := next - uint64(uint32(next)-low)
	return number, number >= t.floor.Load() && number < next
}

// Admit adds the row of a key that leaves memory, given in two parts, or does not. reused says that the value was
// read. It does not wait for the disk.
//
// A tier with room takes every row. A full one takes those of keys that were reused, or that it has
// turned down a while ago. A key that has a row keeps it, unless that is among the next to be dropped.
func (x *Index) Admit(hash uint64, reused bool, head, rest []byte) {
	t := x.tier
	number, has := x.Find(hash)
	t.mu.Lock()
	defer t.mu.Unlock()
	floor := t.floor.Load()
	switch {
	case t.vol == nil || t.closed:
	case has && (!t.full() || number >= floor+(t.next.Load()-floor)/4):
	case !reused && t.full() && !t.seenBefore(hash):
		t.stats.NotReused++
	default:
		if number, ok := t.append(t.bufferBytes(), head, rest); ok {
			x.set(hash, number)
		}
	}
}

// Rewrite moves a row to the end of the log, if the key still has that row, and returns its new number.
func (x *Index) Rewrite(hash, number uint64, row []byte) (next uint64, done bool) {
	if current, ok := x.Find(hash); !ok || current != number {
		return 0, false
	}
	t := x.tier
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.vol == nil {
		return 0, false
	}
	next, done = t.append(2*t.bufferBytes(), row, nil)
	if done {
		x.set(hash, next)
	}
	return next, done
}

func (x *Index) set(hash, number uint64) {
	if x.rows == nil {
		x.rows = make(map[uint32]uint32)
	}
	before := len(x.rows)
	x.rows[uint32(hash>>32)] = uint32(number)
	x.tier.indexed.Add(int64(len(x.rows) - before))
}

// Delete makes a key's row void.
func (x *Index) Delete(hash uint64) {
	before := len(x.rows)
	delete(x.rows, uint32(hash>>32))
	if len(x.rows) < before {
		x.removed(1)
	}
}

// Clear makes all rows void.
func (x *Index) Clear() {
	if n := len(x.rows); n > 0 {
		x.rows = nil
		x.removed(n)
	}
}

// removed counts removed entries. After the last one of the tier its files can go.
func (x *Index) removed(n int) {
	t := x.tier
	if t.indexed.Add(-int64(n)) > 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.vol != nil {
		t.vol.notify()
	}
}

// entriesPerPause bounds the time between two calls of pause.
const entriesPerPause = 1024

// Prune removes the entries of rows that were dropped. It calls pause now and then, during which others may use the
// index.
func (x *Index) Prune(pause func()) {
	seen := 0
	for high, low := range x.rows {
		// After a Clear the loop goes on over the former map.
		if _, exists := x.tier.number(low); !exists && x.rows[high] == low {
			x.Delete(uint64(high) << 32)
		}
		seen++
		if seen%entriesPerPause == 0 {
			pause()
		}
	}
}

// Numbers returns the numbers of the rows, in no order. pause is as for Prune.
func (x *Index) Numbers(pause func()) []uint64 {
	numbers := make([]uint64, 0, len(x.rows))
	for _, low := range x.rows {
		if number, exists := x.tier.number(low); exists {
			numbers = append(numbers, number)
			if len(numbers)%entriesPerPause == 0 {
				pause()
			}
		}
	}
	return numbers
}

// Append appends the entries for Restore, 8 bytes each.
func (x *Index) Append(b []byte) []byte {
	b = slices.Grow(b, 8*len(x.rows))
	for high, low := range x.rows {
		if _, exists := x.tier.number(low); exists {
			b = binary.LittleEndian.AppendUint64(b, uint64(high)<<32|uint64(low))
		}
	}
	return b
}

// Restore replaces the entries by those that Append wrote after the tier was closed.
func (x *Index) Restore(b []byte) {
	x.Clear()
	x.rows = make(map[uint32]uint32, len(b)/8)
	for ; len(b) >= 8; b = b[8:] {
		entry := binary.LittleEndian.Uint64(b)
		x.rows[uint32(entry>>32)] = uint32(entry)
	}
	x.tier.indexed.Add(int64(len(x.rows)))
}
