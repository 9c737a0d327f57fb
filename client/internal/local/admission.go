package local

import (
	"math/rand/v2"
	"sync/atomic"
)

// A copy that is never read costs the collector, an entry at the node and a recall, and may displace a popular one. So once
// a share of the memory is in use, a key needs a second read for its copy.
const (
	freeShare = 8 // an eighth
	// bytesPerName is how much of the memory stands for one remembered name.
	bytesPerName = 1 << 10
	namesPerWord = 4
	minWords     = 256
)

// recentNames has 16 bits of each name that was missed lately. A lost update costs only another read.
type recentNames []atomic.Uint64

func newRecentNames(bytes int) *recentNames {
	names := make(recentNames, max(bytes/bytesPerName/namesPerWord, minWords))
	return &names
}

// add reports whether the name was there. It replaces a random one, or names that are read in a cycle could evict each other for ever.
func (names recentNames) add(name uint64) (found bool) {
	word := &names[name%uint64(len(names))]
	held := word.Load()
	mark := max(name>>48, 1)
	victim := 16 * rand.N(namesPerWord)
	for shift := 0; shift < 64; shift += 16 {
		switch held >> shift & 0xffff {
		case mark:
			return true
		case 0:
			victim = shift
		}
	}
	word.Store(held&^(0xffff<<victim) | mark<<victim)
	return false
}

// Wants reports whether the read of a name without a usable copy should ask for one.
func (m *Memory) Wants(name uint64) bool {
	names := m.missed.Load()
	return names == nil || names.add(name)
}
