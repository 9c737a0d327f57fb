package access

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func writeUsers(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestUserFile(t *testing.T) {
	quiet := slog.New(slog.DiscardHandler)
	for text, pair := range map[string][2]string{
		"ann:secret":                           {"ann", "secret"},
		"ann:secret\r\nbob:x\r\n":              {"bob", "x"},
		":\n":                                  {"", ""},
		"a:b:c\n":                              {"a", "b:c"},
		"a:" + strings.Repeat("x", 252) + "\n": {"a", strings.Repeat("x", 252)},
		strings.Repeat("a:b\n", 7) + "c:d\n":   {"c", "d"},
		// As editors save the file.
		"\uFEFFann:secret\n":                                   {"ann", "secret"},
		"\xff\xfea\x00n\x00n\x00:\x00x\x00\r\x00\n\x00":        {"ann", "x"},
		"\n# the shop: since May\n\n  \nann:#secret\n\t# end":  {"ann", "#secret"},
		strings.Repeat("# not a user\n", 8) + "\nann:secret\n": {"ann", "secret"},
	} {
		u, err := readFile(writeUsers(t, text), quiet)
		require.NoError(t, err, text)
		require.Contains(t, u, fileLine{pair[0], pair[1]}, text)
		require.NotEqual(t, digestOf(pair[0], pair[1]), digestOf(pair[0]+pair[1]), text)
	}
	var log strings.Builder
	u, err := readFile(writeUsers(t, strings.Repeat("a:b\n", 8)+"c:d\n"), slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	require.NotContains(t, u, fileLine{"c", "d"}, "memcached ignores this line, too")
	require.Contains(t, log.String(), "too many users; ignoring the others")
	require.Contains(t, log.String(), "ignored_from_line=9")

	// What follows can be meant, and then locks nobody out.
	for text, want := range map[string]string{"x:y\nann: secret\n": "clients must send that space", "x:y\nann:gr\xfcn\n": "is not in UTF-8"} {
		log.Reset()
		_, err = readFile(writeUsers(t, text), slog.New(slog.NewTextHandler(&log, nil)))
		require.NoError(t, err)
		require.Contains(t, log.String(), want)
		require.Contains(t, log.String(), "line=2")
	}

	for text, want := range map[string]string{
		"": "it has no line of the form user:password", "\n# ann:x\n": "it has no line of the form user:password", "a:b\n\nann\n": "line 3 is not", "a:b\nann\n": "line 2 is not", "a\x00b:c": "line 1 is not",
		"a:" + strings.Repeat("x", 253): "longer than 254 bytes", strings.Repeat("a", 70<<10): "too large",
	} {
		_, err := readFile(writeUsers(t, text), quiet)
		require.ErrorContains(t, err, want)
	}
	_, err = readFile("/nowhere/at/all", quiet)
	require.EqualError(t, err, "cannot read the authentication file /nowhere/at/all: no such file or directory")
	_, err = readFile(t.TempDir(), quiet)
	require.ErrorContains(t, err, "is a directory")
}
