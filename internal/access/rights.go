package access

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Rights is a set of rights.
type Rights uint8

// The rights. server/internal/command/auth_rights.go says which of them each command needs.
const (
	Read Rights = 1 << iota
	Write
	Invalidate
	Intend
	Fence      // has no prefix, because a fence clears the doubts of a whole shard
	Administer // includes the others; Fence only without a prefix
)

var rightNames = []string{"read", "write", "invalidate", "intend", "fence", "administer"}

// String returns the names, separated by commas.
func (r Rights) String() string {
	var names []string
	for i, name := range rightNames {
		if r&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// Grant gives rights on the keys and tags that begin with a prefix. Its text is RIGHT,RIGHT=PREFIX, or only the
// rights for all keys.
type Grant struct {
	Rights Rights
	Prefix string
}

const maxPrefix = 250

func (g Grant) String() string {
	if g.Prefix == "" {
		return g.Rights.String()
	}
	return g.Rights.String() + "=" + g.Prefix
}

// MarshalText returns the text.
func (g Grant) MarshalText() ([]byte, error) { return []byte(g.String()), nil }

// UnmarshalText reads the text. The error is a sentence for people.
func (g *Grant) UnmarshalText(text []byte) error {
	names, prefix, limited := strings.Cut(string(text), "=")
	*g = Grant{Prefix: prefix}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.Index(rightNames, name)
		if i < 0 {
			return fmt.Errorf("%q is not a right: use %s", name, strings.Join(rightNames, ", "))
		}
		g.Rights |= 1 << i
	}
	switch {
	case limited && prefix == "": // often a variable of a script that was not set
		return fmt.Errorf("%q has an empty prefix: for all keys leave out the =", text)
	case limited && g.Rights&Fence != 0:
		return fmt.Errorf("%q: a fence applies to all keys of a shard, so give the right fence by itself, without a prefix", text)
	case strings.HasSuffix(prefix, "*"):
		return fmt.Errorf("%q: a prefix is not a pattern, so leave out the *", text)
	case len(prefix) > maxPrefix, !utf8.ValidString(prefix), strings.ContainsFunc(prefix, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }):
		return fmt.Errorf("%q: a prefix has at most %d bytes of text without spaces", text, maxPrefix)
	}
	return nil
}

// Grants are all that a user may do.
type Grants []Grant

func (gs Grants) String() string {
	texts := make([]string, len(gs))
	for i, g := range gs {
		texts[i] = g.String()
	}
	return strings.Join(texts, " ")
}

var everything = Grants{{Rights: Administer}}

// On returns the rights on a key, on a tag, or on all keys with a prefix. So On(nil) returns the rights on all keys.
func (gs Grants) On(key []byte) (has Rights) {
	for _, g := range gs {
		if len(key) < len(g.Prefix) || string(key[:len(g.Prefix)]) != g.Prefix {
			continue
		}
		has |= g.Rights
		if g.Rights&Administer != 0 {
			has |= Read | Write | Invalidate | Intend
			if g.Prefix == "" {
				has |= Fence
			}
		}
	}
	return has
}
