package node

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
)

// parse is ParseFlags and Validate.
func parse(t *testing.T, environ []string, args ...string) (config.Config, error) {
	t.Helper()
	h := newHarness(environ...)
	err := h.ParseFlags(args)
	if err == nil {
		err = h.Validate()
	}
	return h.Config, err
}

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := t.TempDir() + "/leasecached.toml"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestCheckConfig(t *testing.T) {
	dir := t.TempDir()
	path := writeConfig(t, "data-dir = \""+dir+"/new\"\nshards = 8\nmemory = \"64MiB\"\nlease-only = [\"a:\", \"b:\"]\n")
	check := func(environ []string, args ...string) (code int, stdout, stderr string) {
		h := newHarness(environ...)
		code = h.Main(append(args, "--check-config"))
		return code, h.stdout.String(), h.stderr.String()
	}
	code, out, wrong := check([]string{"LEASECACHED_SHARDS=16", "LEASECACHED_MEMROY=1"}, "--config", path, "--shards=32", "--insecure")
	require.Zero(t, code)
	require.Empty(t, wrong)
	require.Regexp(t, `(?m)^shards = 32 +# --shards, not LEASECACHED_SHARDS, not shards in `+path+`, line 2$`, out)
	require.Regexp(t, `(?m)^insecure = true +# --insecure$`, out)
	require.Regexp(t, `(?m)^listen = "127.0.0.1:11211" +# default$`, out)
	require.Contains(t, out, "LEASECACHED_MEMROY; did you mean LEASECACHED_MEMORY?")
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries, "it creates nothing")

	// What it prints is a configuration file.
	got, err := parse(t, nil, "--config", writeConfig(t, out))
	require.NoError(t, err)
	require.EqualValues(t, 32, got.Shards)

	for _, c := range []struct {
		want string
		args []string
	}{
		{"is not a size", []string{"--memory=x"}},
		{"are the same port", []string{"--admin=:11211", "--insecure"}},
		{"with fewer shards", []string{"--shards=65536", "--memory=64MiB"}},
		{"cannot read the authentication file", []string{"--auth-file=/nowhere/at/all"}},
		{"is not a directory", []string{"--data-dir=" + path}},
		{"--disk: " + path + " is not a directory", []string{"--disk=" + path, "--disk-size=1GiB"}},
		{"no such file", []string{"--unix-socket=/nowhere/at/all"}},
	} {
		code, _, wrong := check(nil, c.args...)
		require.Equal(t, 2, code, c.want)
		require.Contains(t, wrong, c.want)
	}
}

func TestOverriddenSettingsAreLogged(t *testing.T) {
	path := writeConfig(t, "shards = 8\nmemory = \"64MiB\"\n")
	h := newHarness("LEASECACHED_MEMORY=64MiB", "LEASECACHED_SHARDS=16")
	require.NoError(t, h.ParseFlags([]string{"--config", path, "--shards", "32"}))
	require.NoError(t, h.Validate())
	require.Regexp(t, `^\S+ level=INFO msg="a setting is overridden" used=--shards value=32 ignored=LEASECACHED_SHARDS
\S+ level=INFO msg="a setting is overridden" used=--shards value=32 ignored="shards in `+path+`, line 1"
$`, h.stderr.String())
}

// A program that reads a log in JSON can read why the node ended.
func TestLastSentenceIsJSON(t *testing.T) {
	for _, args := range [][]string{{"--memory=x", "--shards=x"}, {"--listen=none"}, {"--ephemeral", "--admin=none", "--listen=127.0.0.1:1", "--auth-file=/nowhere"}} {
		h := newRealHarness()
		require.NotZero(t, h.Main(append(args, "--log-format=json")))
		lines := strings.Split(strings.TrimSpace(h.stderr.String()), "\n")
		for _, line := range lines {
			require.Regexp(t, `^\{"time":"[^"]+","level":"(WARN|ERROR)","msg":".+"\}$`, line)
		}
		require.Contains(t, lines[len(lines)-1], `"level":"ERROR"`)
	}
}

func TestUnknownVariables(t *testing.T) {
	h := newHarness("LEASECACHED_PORT=tcp://10.0.0.1:11211", "LEASECACHED_VERSION=1", "LEASECACHED_SHARDS=8")
	require.NoError(t, h.ParseFlags(nil))
	require.Equal(t, []string{"LEASECACHED_PORT", "LEASECACHED_VERSION"}, h.unknownVars)
}
