package memory

import (
	"unsafe"

	"github.com/leasecache/leasecache/internal/prefetch"
)

// A lookup has two cache misses, one after the other: the entry in the index, then the
// record. For many keys, first prefetch all entries, then all records, and then look up
// the keys, so that the misses overlap.

// PrefetchIndex prefetches the index entry of a key.
func (p *Partition) PrefetchIndex(hash uint64) {
	x := &p.index
	prefetch.Line(unsafe.Add(x.base, x.home(x.part(hash))*int(x.width)))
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
