package sqldeps

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWords(t *testing.T) {
	for text, want := range map[string]words{
		`SELECT F(x), "G ""h""" (1), s.k(), (t).m, a[1].n, $1.o, t.p`:  {Calls: []string{`G "h"`, "f", "k", "m", "n", "o"}, Dotted: []string{"p"}},
		"SELECT 'f(' , $a$ g( $$ $a$, e'h(' -- i(\n /* /* j( */ k( */": {},
		"SELECT f/**/(), g--\n()":                                      {Calls: []string{"f", "g"}},
		"SELECT a$b$ (), u.user, \"user\"":                             {Calls: []string{"a$b$"}, Dotted: []string{"user"}},
	} {
		var got words
		require.NoError(t, got.add(text), text)
		require.Equal(t, want.Calls, got.Calls, text)
		require.Equal(t, want.Dotted, got.Dotted, text)
	}
}

func TestOperators(t *testing.T) {
	var w words
	require.NoError(t, w.add("SELECT a*-b, c@-d, e+/**/f, g ILIKE h"))
	require.ElementsMatch(t, append([]string{"*", "-", "@-", "+", "~~*", "!~~*"}, impliedOperators...), w.Operators)
}

func TestRefusedTexts(t *testing.T) {
	for _, text := range []string{
		"", "SELECT 1; SELECT 2", "SELECT 'a", `SELECT "a`, "SELECT $x$ a", "SELECT /* /* */", `SELECT U&"\0066"()`, `SELECT E'\''`,
		"SELECT 1 INTO t", `SELECT t."ctid" FROM t`, "SELECT '{\"n\\ow\"}'", "SELECT '\xff'", "CALL f()",
	} {
		require.ErrorAs(t, new(words).add(text), new(*Refusal), text)
	}
}

func FuzzWords(f *testing.F) {
	f.Add(`SELECT f(a.b), 'it''s', $$x$$, "y" FROM t WHERE a <-> $1 /* c */ -- d`)
	f.Fuzz(func(t *testing.T, text string) {
		if err := new(words).add(text); err != nil {
			require.True(t, errors.As(err, new(*Refusal)))
		} else if !strings.Contains(text, ";") {
			require.Error(t, new(words).add(text+"\n; SELECT 1"), "the text does not end outside of quotes and comments")
		}
	})
}

func TestKeys(t *testing.T) {
	require.Equal(t, "sql:public.a%20b%3A%40:", Marker([]byte("public.a b:@")))
	require.Regexp(t, "^sql:%h[0-9a-f]{64}$", Marker([]byte(strings.Repeat(" ", 127))))
	_, namespace, ok := ParseWait([]byte(strings.Repeat("A", 26) + "shop/"))
	require.True(t, ok)
	require.Equal(t, "shop/", namespace)
	_, _, ok = ParseWait([]byte(strings.Repeat("A", 25) + " x"))
	require.False(t, ok)
}
