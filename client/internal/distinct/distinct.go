// Package distinct removes the repetitions from the keys of a batch, with much less work than a map or a sort.
package distinct

import (
	"hash/maphash"
	"math/bits"
	"slices"
)

var seed = maphash.MakeSeed()

// Keys returns the first of each key, in their order, and for each given key its place among those. Without repetitions it
// returns the given slice, and no places.
func Keys(given []string) (keys []string, places []int) {
	var room [1024]uint32
	size := 1 << bits.Len(uint(2*len(given)))
	table := slices.Grow(room[:0], size)[:size] // the place of a key, plus 1
	keys = given[:0]
	for i, key := range given {
		at := int(maphash.String(seed, key)) & (size - 1)
		for table[at] != 0 && keys[table[at]-1] != key {
			at = (at + 1) & (size - 1)
		}
		switch {
		case table[at] == 0 && places == nil:
			keys, table[at] = given[:i+1], uint32(i+1)
			continue
		case table[at] == 0:
			keys = append(keys, key)
			table[at] = uint32(len(keys))
		case places == nil:
			keys, places = slices.Clip(keys), make([]int, len(given))
			for first := range i {
				places[first] = first
			}
		}
		places[i] = int(table[at] - 1)
	}
	return keys, places
}
