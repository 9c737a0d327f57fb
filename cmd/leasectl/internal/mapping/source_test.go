package mapping

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/cache"
)

func sourcesOf(rule string) ([]*Source, error) {
	m, err := Parse([]byte("namespace = 'n/'\nrule = [{" + rule + "}]"))
	if err != nil {
		return nil, err
	}
	return m.Sources()
}

func sourceOf(t *testing.T, key string) Typed {
	all, err := sourcesOf("key = '" + key + "', from = [{table = 't'}]")
	require.NoError(t, err)
	return Typed{all[0], make([]string, len(all[0].Columns))}
}

func TestWrongSources(t *testing.T) {
	for rule, want := range map[string]string{
		`key = "a", query = "SELECT 1"`:                              "add from",
		`key = "a", from = "t"`:                                      "list of tables",
		`key = "a", from = ["t"]`:                                    "list of tables",
		`key = "a", from = [{tabel = "t"}]`:                          "needs a table",
		`key = "a", from = [{table = "t", flush = "yes"}]`:           "{flush}",
		`key = "a", from = [{table = "t", flush = 1}]`:               "true or false",
		`key = "a", from = [{table = "t", flush = true, tag = "x"}]`: "neither a tag",
		`key = "{id}", from = [{table = "t"}]`:                       "needs a prefix",
		`key = "a:{id", from = [{table = "t"}]`:                      "malformed",
		`key = "a:{id}", from = [{table = "t", ip = "n"}]`:           "{ip}",
		"key = 'caf\xe9', from = [{table = 't'}]":                    "UTF-8",
	} {
		_, err := sourcesOf(rule)
		require.ErrorContains(t, err, want, rule)
	}
}

// 1 A tenant's long key is hashed, and lacks the prefix account@. 2 It is neither flushed nor barred.
func TestSchedule_L15_KeysAreThoseOfATypedCache(t *testing.T) {
	type pair struct{ A, B *string }
	plain, pairs := cache.New[string, int](nil, "k", nil), cache.New[pair, int](nil, "k", nil)
	check := func(pattern, key string, row ...[]byte) {
		s := sourceOf(t, pattern)
		require.Contains(t, s.appendNames(nil, row), "n/"+key)
		require.Regexp(t, `(?s)^(?:`+s.KeyPattern()+`)$`, "n/"+key)
		require.True(t, slices.ContainsFunc(s.Prefixes, func(p string) bool { return strings.HasPrefix("n/"+key, p) }), key)
	}
	texts := []string{"", "a", "a,b", "a:b@c", "50% \r\n", "Łódź", strings.Repeat("x", 216), strings.Repeat("x", 217), strings.Repeat(",", 300)}
	for _, a := range texts {
		check("k:{a}", plain.Key(a), []byte(a))
		check("k:{a},{b}", pairs.Key(pair{A: &a}), []byte(a), nil)
		for _, b := range texts[1:] {
			check("k:by:{a}/{b}", plain.Key("by:"+a+"/"+b), []byte(a), []byte(b))
			check("k@{t}:{a}", plain.Tenant(b).Key(a), []byte(b), []byte(a))
			check("k@{n:int}-{t}:{a},{b}", pairs.Tenant("7-"+b).Key(pair{&a, &b}), []byte("7"), []byte(b), []byte(a), []byte(b))
		}
	}
	check("k:{a:hex},{b:hex}", "k:00ff,abcd", []byte(`\x00ff`), []byte("ab-cd"))
	require.Empty(t, sourceOf(t, "k:{a}").appendNames(nil, [][]byte{nil}))
}

func TestARuleNamesTheKeyOfANullableUUID(t *testing.T) {
	type member struct {
		Team pgtype.UUID
		Name string
	}
	const text = "0b9f6a3e-52c1-4d7e-8a40-c3d2e1f0ab17"
	id := pgtype.UUID{Bytes: [16]byte(parseUUID([]byte(text))), Valid: true}
	check := func(pattern, key string, row ...[]byte) {
		s := sourceOf(t, pattern)
		s.Types[0] = "uuid"
		require.Contains(t, s.AppendSpellings(nil, row), "n/"+key)
		require.Regexp(t, `(?s)^(?:`+s.KeyPattern()+`)$`, "n/"+key)
		parts, err := s.Rule.Parts([]byte("n/" + key))
		require.NoError(t, err)
		require.Equal(t, text, parts["a"])
	}
	for _, placeholder := range []string{"{a}", "{a:uuid}", "{a:hex}"} {
		check("k:"+placeholder, cache.New[pgtype.UUID, int](nil, "k", nil).Key(id), []byte(text))
		check("k:"+placeholder+",{b}", cache.New[member, int](nil, "k", nil).Key(member{id, "x,y"}), []byte(text), []byte("x,y"))
	}
	for pattern, keys := range map[string]int{":1:k:{a}": 1, "k@{a}:1": 1, "k:{a}": 2, "k:{a:uuid}": 5} {
		s := sourceOf(t, pattern)
		s.Types[0] = "uuid"
		require.Len(t, s.AppendSpellings(nil, [][]byte{[]byte(text)}), keys, pattern)
	}
}

func TestNoKeyIsTooLongForARequest(t *testing.T) {
	for text, keys := range map[string]int{
		strings.Repeat(" ", 183): 1, strings.Repeat(" ", 184): 0, strings.Repeat("x", 247): 1, strings.Repeat("x", 248): 0,
	} {
		require.Len(t, sourceOf(t, "k{a:raw}").appendNames(nil, [][]byte{[]byte(text)}), keys)
	}
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	const text = "[[rule]]\r\nkey = 'ä:{id}'\r\n[[rule.from]]\r\ntable = 't'\r\n"
	wide, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\uFEFF"+text)))
	require.NoError(t, err)
	for _, file := range []string{string(wide), "\uFEFF" + text, "# caf\xe9\n" + text, strings.ReplaceAll(text, " ", "\u00A0")} {
		m, err := Parse([]byte(file))
		require.NoError(t, err)
		all, err := m.Sources()
		require.NoError(t, err)
		require.Equal(t, []string{"ä:"}, all[0].Prefixes)
		require.ErrorIs(t, m.CheckQueries(), errNoQuery)
	}
}

func TestKeyPatternKnowsTheColumns(t *testing.T) {
	for _, c := range []struct{ pattern, column, covered, missed string }{
		{"k:{a}", "integer", "k:-7", "k:7:de"},
		{"k:{a}", "text", "k:a:b%20c", "k:%n"},
		{"k:{a}", "citext", "k:ann%2C", "k:Ann"},
		{"k:{a}", "date", "k:2024-02-29T00:00:00Z", "k:2024-02-29T10:00:00Z"},
		{"k@{a}:1", "citext", "k@acme:1", "k@ACME:1"},
		{"k@{a}:1", "boolean", "k@true:1", "k@t:1"},
		{"k@{a}:1", "timestamp with time zone", "k@2024-02-29T10%3A00%3A00Z:1", "k@2024-02-29T10%3A00%3A00+01%3A00:1"},
	} {
		expr := `(?s)^(?:` + Typed{sourceOf(t, c.pattern).Source, []string{c.column}}.KeyPattern() + `)$`
		require.Regexp(t, expr, "n/"+c.covered)
		require.NotRegexp(t, expr, "n/"+c.missed)
	}
}

func TestInvisibleSpacesAreRefused(t *testing.T) {
	for _, space := range []string{" ", "\u00a0", "\u200b", "\u2009", "\u3000", "\u2060", "\ufeff"} {
		for _, parts := range [][2]string{{"shop:" + space, "größe:{id}"}, {"shop:", "größe:" + space + "{id}"}, {"shop:", "größe:{id}" + space}} {
			m, err := Parse(fmt.Appendf(nil, "namespace = '%s'\nrule = [{ key = '%s', from = [{ table = 't' }] }]", parts[0], parts[1]))
			require.NoError(t, err)
			_, err = m.Sources()
			require.ErrorContains(t, err, "invisible character", "%q", parts)
		}
	}
}
