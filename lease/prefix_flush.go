package lease

import (
	"cmp"
	"slices"
	"sort"
	"strings"
)

// PrefixFloor is a flush of the keys with a prefix: their items and leases below the token are void.
type PrefixFloor struct {
	Prefix string
	Floor  Token
}

// PrefixFloors are sorted by prefix. A flush replaces those of longer prefixes, so the longest match of a key is its newest.
type PrefixFloors []PrefixFloor

// MaxPrefixFloors is how many a shard remembers. Beyond it, the oldest comes to apply to all keys.
const MaxPrefixFloors = 128

// Of returns the floor of a key, or 0.
func (l PrefixFloors) Of(key []byte) Token {
	for {
		above := sort.Search(len(l), func(i int) bool { return l[i].Prefix > string(key) })
		if above == 0 {
			return 0
		}
		nearest, common := &l[above-1], 0
		for common < min(len(key), len(nearest.Prefix)) && key[common] == nearest.Prefix[common] {
			common++
		}
		if common == len(nearest.Prefix) {
			return nearest.Floor
		}
		l, key = l[:above-1], key[:common] // a match also begins all that lies between it and the key
	}
}

// Highest returns the newest floor, or 0.
func (l PrefixFloors) Highest() (highest Token) {
	for _, p := range l {
		highest = max(highest, p.Floor)
	}
	return highest
}

// FlushPrefix voids the values and leases of the keys with a prefix. Intents and doubts stay.
func (t *Table) FlushPrefix(now int64, prefix string) {
	t.tick(now)
	l := t.prefixFloors
	at := sort.Search(len(l), func(i int) bool { return l[i].Prefix >= prefix })
	end := at
	for end < len(l) && strings.HasPrefix(l[end].Prefix, prefix) {
		end++
	}
	t.prefixFlushed = t.tokens.Next()
	l = slices.Replace(l, at, end, PrefixFloor{prefix, t.prefixFlushed})
	if len(l) > MaxPrefixFloors {
		oldest := slices.MinFunc(l, func(a, b PrefixFloor) int { return cmp.Compare(a.Floor, b.Floor) })
		t.flushed = max(t.flushed, oldest.Floor)
		l = slices.DeleteFunc(l, func(p PrefixFloor) bool { return p.Floor <= t.flushed })
	}
	t.prefixFloors = l
	t.reconsiderAll(now)
}

// PrefixFloors returns those of the shard. They are valid until the next call of the Table.
func (t *Table) PrefixFloors() PrefixFloors { return t.prefixFloors }

// belowFloor reports whether a flush, or the end of a tenure, has voided a version or a lease of a key.
func (t *Table) belowFloor(key []byte, token Token) bool {
	return token < t.flushed || token < t.prefixFlushed && token < t.prefixFloors.Of(key)
}
