package lease

import (
	"slices"
	"sort"
	"strings"
)

// PrefixFloor is a flush of the keys with a prefix: their items and leases below the token are void.
type PrefixFloor struct {
	Prefix string
	Floor  Token
	Root   uint8 // the length of its root: see FlushPrefix
}

// PrefixFloors are sorted by prefix. A floor replaces the older ones of longer prefixes, so the longest match of a key is its newest.
type PrefixFloors []PrefixFloor

// A shard remembers a limited number of floors for each root. Beyond it, two floors become one, for the common
// beginning of their prefixes.
const (
	// ExactPrefixFloors are kept as they are. Beyond that number, prefixes are merged if they are alike.
	ExactPrefixFloors = 128
	// MaxPrefixFloors is the limit of the root "" for those that have less in common. It is above 256, so two of them share
	// a byte, and no merged prefix is empty. Other roots have ExactPrefixFloors as their limit.
	MaxPrefixFloors = 512
	// fewPrefixFloors is the limit of those other roots while the shard has more than manyPrefixFloors. Otherwise many tenants
	// could fill the heap.
	fewPrefixFloors, manyPrefixFloors = 8, 2 * MaxPrefixFloors
)

// Of returns the floor of a key, or 0.
func (l PrefixFloors) Of(key []byte) Token {
	for {
		above := sort.Search(len(l), func(i int) bool { return l[i].Prefix > string(key) })
		if above == 0 {
			return 0
		}
		nearest := &l[above-1]
		common := commonLength(key, nearest.Prefix)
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

func commonLength[T string | []byte](a T, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// within returns the range of the floors whose prefixes begin with the given one.
func (l PrefixFloors) within(prefix string) (from, to int) {
	from = sort.Search(len(l), func(i int) bool { return l[i].Prefix >= prefix })
	return from, from + sort.Search(len(l)-from, func(i int) bool { return !strings.HasPrefix(l[from+i].Prefix, prefix) })
}

// with returns the list with a floor, in place of those that it makes needless: the ones within its prefix that are not newer.
func (l PrefixFloors) with(p PrefixFloor) PrefixFloors {
	from, to := l.within(p.Prefix)
	newer := slices.DeleteFunc(l[from:to], func(floor PrefixFloor) bool { return floor.Floor <= p.Floor })
	return slices.Insert(slices.Delete(l, from+len(newer), to), from, p)
}

// limit merges two floors of a root if it has too many: the neighbours with the longest common beginning, and of those
// the oldest. No floor is ever forgotten, not even after a sweep has removed its values:
//
//	1 k is on disk, or a lease for it is granted, or it is copied to the next owner. 2 Its prefix is flushed.
//	3 The floor is forgotten. 4 The old value comes back.
func (l PrefixFloors) limit(root string) PrefixFloors {
	from, to := l.within(root)
	if to-from <= fewPrefixFloors || len(l) <= ExactPrefixFloors {
		return l
	}
	var count int
	var previous *PrefixFloor
	var best, bestAlike PrefixFloor
	for i := from; i < to; i++ {
		p := &l[i]
		if int(p.Root) != len(root) {
			continue
		}
		count++
		if previous != nil {
			common := commonLength(previous.Prefix, p.Prefix)
			merged := PrefixFloor{p.Prefix[:common], max(previous.Floor, p.Floor), p.Root}
			best.prefer(merged)
			if alike(previous.Prefix, p.Prefix, common) {
				bestAlike.prefer(merged)
			}
		}
		previous = p
	}
	switch {
	case count > MaxPrefixFloors, root != "" && (count > ExactPrefixFloors || count > fewPrefixFloors && len(l) > manyPrefixFloors):
		return l.with(best)
	case count > ExactPrefixFloors && bestAlike.Prefix != "":
		return l.with(bestAlike)
	}
	return l
}

// alike reports whether a common beginning of n bytes is at least half of both prefixes, and too long to be chance.
func alike(a, b string, n int) bool { return n >= 4 && 2*n >= max(len(a), len(b)) }

// prefer replaces a merged floor by the other one, if that voids fewer keys.
func (p *PrefixFloor) prefer(other PrefixFloor) {
	if len(other.Prefix) > len(p.Prefix) || len(other.Prefix) == len(p.Prefix) && other.Floor < p.Floor {
		*p = other
	}
}

// FlushPrefix voids the values and leases of the keys with a prefix. Intents and doubts stay.
//
// The first rootLength bytes of the prefix are its root, such as the prefix of a tenant. If a root has many floors, the flush may void
// other keys too, but none outside of the root.
func (t *Table) FlushPrefix(now int64, prefix string, rootLength int) {
	t.tick(now)
	t.prefixFlushed = t.tokens.Next()
	l := t.prefixFloors
	if len(l) > 0 && l[0].Floor <= t.flushed { // all keys were flushed since
		l = slices.DeleteFunc(l, func(p PrefixFloor) bool { return p.Floor <= t.flushed })
	}
	l = l.with(PrefixFloor{prefix, t.prefixFlushed, uint8(rootLength)})
	exact := len(l)
	t.prefixFloors = l.limit(prefix[:rootLength])
	if len(t.prefixFloors) < exact {
		t.stats.PrefixMerges++
	}
	t.reconsiderAll(now)
}

// PrefixFloors returns those of the shard. They are valid until the next call of the Table.
func (t *Table) PrefixFloors() PrefixFloors { return t.prefixFloors }

// belowFloor reports whether a flush, or the end of a tenure, has voided a version or a lease of a key.
func (t *Table) belowFloor(key []byte, token Token) bool {
	return token < t.flushed || token < t.prefixFlushed && token < t.prefixFloors.Of(key)
}
