package retain_test

import (
	"net/netip"
	"testing"
	"time"
	"unique"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/retain"
)

func TestValueCopiesEachString(t *testing.T) {
	type name string
	type id struct {
		Exported string
		named    name
		optional *string
		array    [1]struct{ text string }
		boxed    any
	}
	build := func(text func(string) string) []any {
		return []any{
			id{text("a"), name(text("b")), new(text("c")), [1]struct{ text string }{{text("d")}}, text("e")},
			[]string{text("f")},
			map[string]any{text("g"): []string{text("h")}},
		}
	}
	b := &buffers{t: t, pause: func() {}}
	copied := retain.Value(build(b.lend))
	b.reuse()
	require.Equal(t, build(kept), copied)
}

func TestValueStaysEqual(t *testing.T) {
	type shop struct{ name string }
	type id struct {
		at     time.Time
		from   netip.Addr
		handle unique.Handle[string]
		shop   *shop
		none   *string
		boxed  any
		uuid   [16]byte
	}
	given := id{time.Now(), netip.MustParseAddr("fe80::1%eth0"), unique.Make("a"), &shop{"b"}, nil, shop{"c"}, [16]byte{1}}
	require.True(t, given == retain.Value(given))
	arguments := []any{nil, []byte(nil), []byte{}, map[string]int(nil), (*string)(nil), 1.5, ""}
	require.Equal(t, arguments, retain.Value(arguments))
	require.Nil(t, retain.Strings(nil))
}

// These are enumerations whose values are equal only to themselves.
type (
	colour struct{ Name *string }
	code   string
	label  struct{ name *string }
	size   struct{ label }
)

func (c colour) MarshalText() ([]byte, error) { return []byte(*c.Name), nil }
func (c *code) MarshalText() ([]byte, error)  { return []byte(*c), nil }
func (s size) String() string                 { return *s.name }

func TestAnEnumerationStaysEqual(t *testing.T) {
	type id struct{ part any }
	for _, given := range []any{colour{new("red")}, new(code("a")), size{label{new("small")}}} {
		require.True(t, given == retain.Value(given), "%T", given)
		require.True(t, id{given} == retain.Value(id{given}), "%T in a struct", given)
	}
}

// search has a method, as what a framework parses from a query often has.
type search struct {
	Category *string
	words    string
}

func (s search) String() string { return *s.Category + " " + s.words }

func TestAMethodDoesNotKeepAnOptionalStringFromBeingCopied(t *testing.T) {
	b := &buffers{t: t, pause: func() {}}
	copied := retain.Value(search{new(b.lend("hats")), b.lend("red")})
	b.reuse()
	require.Equal(t, "hats red", copied.String())
}

func TestValueLeavesTheMapOfAStructAlone(t *testing.T) {
	type guarded struct{ counts map[string]int }
	given := guarded{map[string]int{}}
	copied := retain.Value(given)
	given.counts["a"]++
	require.Equal(t, given, copied)
}

func TestValueEndsInACycle(t *testing.T) {
	document := map[string]any{"name": "a"}
	document["self"] = document
	require.Equal(t, "a", retain.Value(document)["name"])
}
