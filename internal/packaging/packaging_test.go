package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/build"
)

// The packages themselves are tested in internal/test/install.

func TestVersions(t *testing.T) {
	commit := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, c := range []struct{ described, version, debian string }{
		{"abc", build.Next + "-0.20260102030405-abc", build.Next + "~0.20260102030405.abc"},
		{"v1.2.3-rc.1-0-gabc", "1.2.3-rc.1", "1.2.3~rc.1"},
		{"v1.2.3-rc.1-4-gabc", "1.2.3-rc.1.0.20260102030405-abc", "1.2.3~rc.1.0.20260102030405.abc"},
		{"v1.2.3-0-gabc", "1.2.3", "1.2.3"},
		{"v1.2.3-0-gabc-dirty", "1.2.4-0.20260102030405-abc-dirty", "1.2.4~0.20260102030405.abc.dirty"},
		{"v1.2.9-7-gabc", "1.2.10-0.20260102030405-abc", "1.2.10~0.20260102030405.abc"},
	} {
		require.Equal(t, c.version, versionOf(c.described, commit))
		require.Regexp(t, versionSyntax, c.version)
		require.Equal(t, c.debian, debianVersion(c.version))
	}
	t.Setenv("PATH", "") // newRelease asks git if it is installed
	for _, wrong := range []string{"1.2", "latest", "1.2.3+x", "1.2.3 -X", "1.2.3-../x"} {
		_, err := newRelease(wrong)
		require.ErrorContains(t, err, "is not a version")
	}
}

func TestParseOptions(t *testing.T) {
	title, options := parseOptions(`Flags:
  -o, --output string   text or json
      --all             not only those of
                        --server
  --a-long-flag-with-a N at most
  --a-longer-flag-with-a DURATION
                        how long`)
	require.Equal(t, "Flags", title)
	require.Equal(t, []option{
		{"-o, ", "output", "string", "text or json"},
		{"", "all", "", "not only those of --server"},
		{"", "a-long-flag-with-a", "N", "at most"},
		{"", "a-longer-flag-with-a", "DURATION", "how long"},
	}, options)

	_, options = parseOptions("Examples:\n  leasectl get \\\n    --base64 a2V5")
	require.Empty(t, options)
}

func TestDeployManual(t *testing.T) {
	file, err := gzip.NewReader(bytes.NewReader(release{}.deployManual()["share/man/man1/leasecache-deploy.1.gz"]))
	require.NoError(t, err)
	page, err := io.ReadAll(file)
	require.NoError(t, err)
	require.Contains(t, string(page), ".SH SYNOPSIS\n"+roff("leasecache-deploy PACKAGE"))
	require.Contains(t, string(page), "run it again.\n.SH FILES\n")
	require.Contains(t, string(page), "/usr/share/doc/leasecache\n")
}

func TestRoff(t *testing.T) {
	require.Equal(t, `\&.so a.b`+"\n"+`\(aq\en \-\-x 5 \[u00B5]s`, roff(".so a.b\n'\\n --x 5 µs"))
}
