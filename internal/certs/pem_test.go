package certs

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFilesAsPeopleSaveThem(t *testing.T) {
	f := issue(t, authority(t), n1)
	want := must(f.load())
	c := want.from
	for name, save := range map[string]func(string) string{
		"Notepad":     func(s string) string { return "\uFEFF" + strings.ReplaceAll(s, "\n", "\r\n") },
		"UTF-16":      func(s string) string { return "\xFF\xFE" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
		"CR":          func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"indented":    func(s string) string { return "  " + strings.ReplaceAll(s, "\n", "\n  ") },
		"no line end": strings.TrimSpace,
	} {
		combined := save(c.key) + save(c.cert)
		require.NoError(t, f.write(contents{combined, combined, save(c.ca)}))
		got, err := f.load()
		require.NoError(t, err, name)
		require.Equal(t, want.chain, got.chain, name)
		require.Equal(t, want.authorities, got.authorities, name)
	}
}

func TestWrongFilesNameTheCause(t *testing.T) {
	f := issue(t, authority(t), n1)
	c := must(f.read())
	for why, wrong := range map[string]contents{
		"wrong order":        {c.ca + c.cert, c.key, c.ca},
		"contains a key":     {c.key, c.cert, c.ca},
		"has no private key": {c.cert, c.cert, c.ca},
		"damaged":            {c.cert, c.key, "# " + c.ca},
	} {
		require.NoError(t, f.write(wrong))
		_, err := f.load()
		require.ErrorContains(t, err, why)
	}
}

func TestRenewKeepsTheKeyOfACombinedFile(t *testing.T) {
	a := authority(t)
	f := issue(t, a, n1)
	c := must(f.read())
	put(t, f.Cert, []byte(c.key+c.cert))
	_, err := a.Renew(filepath.Dir(f.Cert), time.Hour)
	require.ErrorContains(t, err, "move the key")
	require.Contains(t, must(f.read()).cert, c.key)
}
