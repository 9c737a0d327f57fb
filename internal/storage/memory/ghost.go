package memory

import (
	"encoding/binary"
	"slices"
)

// ghosts are traces of recently evicted items: 14 bits of each key's hash. A key that
// is stored again while its trace is there skips probation.
//
// They lie in buckets of four; a new trace replaces the oldest. With nine traces for ten
// items they cover about as much history as the items do, enough to detect a loop over
// as many keys as fit. A wrong match, about one in four thousand, only keeps an item
// longer than necessary.
type ghosts struct {
	space []byte // all the address space for traces
	bytes int

	few []byte
}

const (
	bucketBytes = 8
	// Traces take at most one byte for ghostShare bytes of records: 16 bits for 128 bytes.
	ghostShare = 64
)

// wanted returns how many bytes of traces suit a number of items. A change of size loses
// the traces, so it returns the current size unless that is far off.
func (g *ghosts) wanted(items int) int {
	n := min(items*9/5, len(g.space)) / blockSize * blockSize
	if n > g.bytes/3 && n < g.bytes*2 {
		return g.bytes
	}
	return n
}

// table returns the traces. Less than a block of them are kept in few.
func (g *ghosts) table() []byte {
	if g.bytes > 0 {
		return g.space[:g.bytes]
	}
	return g.few
}

// fitFew is wanted for the traces in few.
func (g *ghosts) fitFew(items int) {
	if n := min(roundUp(2*items+1, bucketBytes), blockSize); n <= len(g.few)/3 || n >= len(g.few)*3/2 {
		g.few = slices.Grow(g.few[:0], blockSize)[:n]
	}
}

func (g *ghosts) bucket(hash uint64) []byte {
	t := g.table()
	i := int(hash>>32*uint64(len(t)/bucketBytes)>>32) * bucketBytes
	return t[i : i+bucketBytes]
}

// The lowest two bits of a trace are the queue that evicted the item, or missed after the first read of its key. They are 0 in an empty place.
const (
	originBits = 3
	missed     = 1
)

func traceOf(hash uint64) uint64 { return hash >> 16 & 0xffff &^ originBits }

func (g *ghosts) remember(hash uint64, from use) {
	if len(g.table()) > 0 {
		b := g.bucket(hash)
		binary.LittleEndian.PutUint64(b, binary.LittleEndian.Uint64(b)<<16|traceOf(hash)|uint64(from))
	}
}

// look reads the bucket of a key's trace early, so that its cache miss overlaps with
// other work.
func (g *ghosts) look(hash uint64) uint64 {
	if len(g.table()) == 0 {
		return 0
	}
	return binary.LittleEndian.Uint64(g.bucket(hash))
}

// findTrace returns the place of a key's trace among those that look returned.
func findTrace(hash, traces uint64) (shift int, ok bool) {
	for ; traces != 0; shift, traces = shift+16, traces>>16 {
		if traces&0xffff&^originBits == traceOf(hash) && traces&originBits != 0 {
			return shift, true
		}
	}
	return 0, false
}

// recall reports whether a key's trace is among those that look returned, and removes it.
func (g *ghosts) recall(hash, traces uint64) bool {
	shift, ok := findTrace(hash, traces)
	if ok {
		binary.LittleEndian.PutUint64(g.bucket(hash), traces&^(0xffff<<shift))
	}
	return ok
}

// miss returns the queue that has evicted a key, once for each eviction.
func (g *ghosts) miss(hash uint64) (from use, ok bool) {
	traces := g.look(hash)
	shift, ok := findTrace(hash, traces)
	if !ok {
		return 0, false
	}
	binary.LittleEndian.PutUint64(g.bucket(hash), traces&^(originBits<<shift)|missed<<shift)
	from = use(traces >> shift & originBits)
	return from, from.holdsRecords()
}
