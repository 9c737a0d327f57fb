package holders

import (
	"iter"
	"math/bits"
)

// entry has a bit for the seat of each holder of a key. The zero entry has none.
type entry struct {
	first  uint64
	others *[MaxHolders/64 - 1]uint64 // nil on a node with few holders
	serial uint64                     // a newer holder has only taken the seat of a former one
}

// bytes includes the entry's place in a map. TestKeysKeepToTheirMemory measures it.
func (e *entry) bytes() int64 {
	const inMap, ofOthers = 64, 128
	switch {
	case e.serial == 0:
		return 0
	case e.others == nil:
		return inMap
	}
	return inMap + ofOthers
}

func (e *entry) add(seat int) {
	bit := uint64(1) << (seat % 64)
	if seat < 64 {
		e.first |= bit
		return
	}
	if e.others == nil {
		e.others = new([len(e.others)]uint64)
	}
	e.others[seat/64-1] |= bit
}

func (t *Table) holdersOf(e entry) iter.Seq[*holder] {
	return func(yield func(*holder) bool) {
		words := [MaxHolders / 64]uint64{e.first}
		if e.others != nil {
			copy(words[1:], e.others[:])
		}
		for i, word := range words {
			for ; word != 0; word &= word - 1 {
				h := t.seats[64*i+bits.TrailingZeros64(word)]
				if h != nil && h.serial <= e.serial && !yield(h) {
					return
				}
			}
		}
	}
}

func (t *Table) withHolder(e entry, h *holder) entry {
	if e.serial < h.serial {
		current := entry{serial: t.admitted}
		for other := range t.holdersOf(e) {
			current.add(other.seat())
		}
		e = current
	}
	e.add(h.seat())
	return e
}
