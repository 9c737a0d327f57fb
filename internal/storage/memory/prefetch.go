package memory

import (
	"sync/atomic"
	"unsafe"

	"github.com/leasecache/leasecache/internal/prefetch"
)

// A lookup has two cache misses, one after the other: the entry in the index, then the
// record. For many keys, first prefetch all entries, then all records, and then look up
// the keys, so that the misses overlap.

// PrefetchIndex prefetches the index entry of a key. It needs no lock: a processor does not overlap misses that have a lock
// between them.
func (p *Partition) PrefetchIndex(hash uint64) { prefetch.Line(p.homes.of(hash)) }

// homes is a copy of what index.home needs, for callers without the lock. While a put changes the size of the table, a
// caller may see old and new fields together. Then it prefetches another slot, which does no harm.
type homes struct {
	base                unsafe.Pointer
	width, bits         uint8
	frontier, low, high atomic.Uint64
}

func (h *homes) init(x *index) {
	h.base, h.width, h.bits = x.base, x.width, x.bits
	h.follow(x)
}

// follow copies the layout of the table, after its size has changed.
func (h *homes) follow(x *index) {
	h.frontier.Store(x.frontier)
	h.low.Store(uint64(x.low))
	h.high.Store(uint64(x.high))
}

// of returns the address of the home of a hash.
func (h *homes) of(hash uint64) unsafe.Pointer {
	part, slots := hash>>((64-h.bits)&63), &h.low
	if part >= h.frontier.Load() {
		slots = &h.high
	}
	return unsafe.Add(h.base, part*slots.Load()>>(h.bits&63)*uint64(h.width))
}

// PrefetchRecord prefetches the beginning of a key's record, if there is one. Call it
// some time after PrefetchIndex.
func (p *Partition) PrefetchRecord(hash uint64) {
	const lines, lineBytes = 3, 64
	x := &p.index
	if at, ok := x.first(x.part(hash)); ok {
		for i := range lines {
			if next := at + i*lineBytes; next < len(p.mem) {
				prefetch.Line(unsafe.Pointer(&p.mem[next]))
			}
		}
	}
}

// Live returns the bytes of all items.
func (p *Partition) Live() int { return p.live }
