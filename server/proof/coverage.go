package proof

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Coverage says which keys the installed mappings invalidate. A prefix is not enough for that: product:1:de begins like the
// keys of product:{id}, but no row names it. A Coverage never changes.
type Coverage []coveredKeys

type coveredKeys struct {
	api.Mapping
	keys, ignored *regexp.Regexp // nil without patterns
	fixed         *regexp.Regexp // likewise; see rowPatterns
}

func newCoverage(list []api.Mapping) (c Coverage) {
	for _, m := range list {
		keys, _ := Compile(m.Keys) // they were checked when they were installed
		ignored, _ := Compile(m.Ignored)
		fixed, _ := Compile(rowPatterns(m.Keys))
		c = append(c, coveredKeys{m, keys, ignored, fixed})
	}
	return c
}

// Compile returns an expression for the keys that match one of a mapping's patterns; nil if there are none.
func Compile(patterns []string) (*regexp.Regexp, error) {
	if len(patterns) == 0 {
		return nil, nil
	}
	return regexp.Compile(`(?s)^(?:` + strings.Join(patterns, "|") + `)$`)
}

func hasPrefix(key []byte, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return bytes.HasPrefix(key, []byte(p)) })
}

// Covers reports whether a rule names a key. For a stored mapping without key patterns it knows only the prefixes. A side key
// ends with its key, and so counts as that.
func (c Coverage) Covers(key []byte) bool {
	key, _ = reserved.MainKey(key)
	return slices.ContainsFunc(c, func(m coveredKeys) bool { return hasPrefix(key, m.Prefixes) && (m.keys == nil || m.keys.Match(key)) })
}

// OnlyRow reports whether a key can only be that of a rule, and so has a copy of a row.
func (c Coverage) OnlyRow(key []byte) bool {
	return slices.ContainsFunc(c, func(m coveredKeys) bool {
		return m.fixed != nil && hasPrefix(key, m.Prefixes) && m.fixed.Match(key)
	})
}

// Prefixes returns those of all followed keys.
func (c Coverage) Prefixes() (all []string) {
	for _, m := range c {
		all = append(all, m.Prefixes...)
	}
	return all
}

// Follows reports whether a key has a followed prefix.
func (c Coverage) Follows(key []byte) bool {
	return slices.ContainsFunc(c, func(m coveredKeys) bool { return hasPrefix(key, m.Prefixes) })
}

// NeedsTag reports whether the values of a key are followed by their tags.
func (c Coverage) NeedsTag(key []byte) bool {
	return slices.ContainsFunc(c, func(m coveredKeys) bool { return hasPrefix(key, m.Tagged) })
}

// NamespaceOf returns the longest namespace of a mapping that begins a key.
func (c Coverage) NamespaceOf(key []byte) (longest string) {
	for _, m := range c {
		if len(m.Namespace) > len(longest) && bytes.HasPrefix(key, []byte(m.Namespace)) {
			longest = m.Namespace
		}
	}
	return longest
}

// Misses reports whether a key is probably meant to be followed, and is not. That is so in the namespace of a mapping, and
// elsewhere for a followed kind, unless a rule without from has the key.
func (c Coverage) Misses(key []byte) bool {
	near := func(m coveredKeys) bool {
		return bytes.HasPrefix(key, []byte(m.Namespace)) ||
			slices.ContainsFunc(m.Prefixes, func(p string) bool { return bytes.Contains(key, []byte(strings.TrimPrefix(p, m.Namespace))) })
	}
	ignores := func(m coveredKeys) bool { return m.ignored != nil && m.ignored.Match(key) }
	return !c.Covers(key) && slices.ContainsFunc(c, near) && !slices.ContainsFunc(c, ignores)
}
