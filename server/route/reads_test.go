package route

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutValue(t *testing.T) {
	const first, second = "VALUE ab 12 5 99\r\nEND\r\n\r\n", "VALUE a 0 0\r\n\r\n"
	rest := []byte(first + second)
	for _, c := range [][2]string{{"a", ""}, {"abc", ""}, {"ab", first}, {"ab", ""}, {"a", second}, {"a", ""}} {
		value, after, ok := CutValue(rest, []byte(c[0]))
		require.True(t, ok)
		require.Equal(t, c[1], string(value))
		rest = after
	}
	for n := len("VALUE ab "); n < len(first); n++ {
		_, _, ok := CutValue([]byte(first[:n]), []byte("ab"))
		require.False(t, ok, first[:n])
	}
}

func TestCutMeta(t *testing.T) {
	replies := []string{"EN\r\n", "VA 4 kx\r\nEN\r\n\r\n", "HD t-1\r\n", "VA 0\r\n\r\n"}
	rest := []byte(strings.Join(replies, ""))
	for _, want := range replies {
		first, after, ok := CutMeta(rest)
		require.True(t, ok)
		require.Equal(t, want, string(first))
		rest = after
	}
	for _, malformed := range []string{"", "EN", "VA 3\r\nab\r\n", "VA 99999999999999999999999\r\n\r\n"} {
		_, _, ok := CutMeta([]byte(malformed))
		require.False(t, ok, malformed)
	}
}

func TestAppendLoud(t *testing.T) {
	for quiet, loud := range map[string]string{
		"mg q v q\r\n":    "mg q v \r\n",
		"mg  qq q Oq v\n": "mg  qq  Oq v\n",
	} {
		require.Equal(t, loud, string(AppendLoud(nil, []byte(quiet))))
	}
}
