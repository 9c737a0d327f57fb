package admission

import (
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// historyTable remembers the keys that were read last. An entry has the high half of a key's hash, and its history.
type historyTable [1 << 15]atomic.Uint64

// history is what has become of a key's last value. Changes count after save.
type history struct {
	hits   uint8 // that have paid for the value
	ledger uint8 // its index in the kind
	marks  marks

	known bool // the table had the key
	tag   uint32
	entry *atomic.Uint64
}

type marks uint8

const (
	stored    marks = 1 << iota // the cache probably has a value
	reloaded                    // it is not the key's first value
	waitedFor                   // wastedWait was charged for the value
	ranSlowly                   // the last run was too slow for the key's ledger
)

func (p *Policy) historyOf(key string) history {
	p.makeHistories.Do(func() { p.histories = new(historyTable) })
	hash := xxhash.Sum64String(key)
	h := history{tag: uint32(hash >> 32), entry: &p.histories[hash%uint64(len(p.histories))]}
	packed := h.entry.Load()
	if uint32(packed>>32) == h.tag {
		h.known = true
		h.ledger = uint8(packed >> 16)
		h.marks = marks(packed >> 8)
		h.hits = uint8(packed)
	}
	return h
}

func (h *history) has(mark marks) bool { return h.marks&mark != 0 }

func (h *history) save() {
	h.entry.Store(uint64(h.tag)<<32 | uint64(h.ledger)<<16 | uint64(h.marks)<<8 | uint64(h.hits))
}
