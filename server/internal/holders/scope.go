package holders

import (
	"slices"
	"strings"
)

// scope says which keys a holder may have, because the table has only their hashes.
type scope struct {
	prefixes []string // sorted; each key has one of them
	excluded []string // no key has one of these
}

// maxPrefixes tells the kinds of values of a usual program apart.
const maxPrefixes = 16

// add widens the scope by a key. excluded has some prefixes that the key does not have.
func (s *scope) add(key []byte, excluded []string) {
	begins := func(prefix string) bool { return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix }
	if s.prefixes == nil {
		s.excluded = slices.Clone(excluded)
	}
	s.excluded = slices.DeleteFunc(s.excluded, begins)
	if slices.ContainsFunc(s.prefixes, begins) {
		return
	}
	s.prefixes = append(s.prefixes, string(key))
	slices.Sort(s.prefixes)
	if len(s.prefixes) > maxPrefixes {
		s.mergeClosest()
	}
}

func (s *scope) mergeClosest() {
	var at, longest int
	for i, next := range s.prefixes[1:] {
		if n := commonLength(s.prefixes[i], next); n > longest {
			at, longest = i, n
		}
	}
	s.prefixes = slices.Replace(s.prefixes, at, at+2, s.prefixes[at][:longest])
}

func commonLength(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

func (s *scope) mayHave(prefix string) bool {
	overlaps := func(own string) bool { return strings.HasPrefix(own, prefix) || strings.HasPrefix(prefix, own) }
	return slices.ContainsFunc(s.prefixes, overlaps) && !slices.Contains(s.excluded, prefix)
}
