package docs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestTagsFollowTheTableOfVersions runs the script of `make tags` in a repository of its own.
func TestTagsFollowTheTableOfVersions(t *testing.T) {
	process.NeedsInstalled(t, "git")
	script, err := os.ReadFile("../../../.ci/tags")
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	write := func(path, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	write(".ci/tags", string(script))
	run(t, "git", "init")
	commit := func() string {
		run(t, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--allow-empty", "-m", "a release")
		return strings.TrimSpace(run(t, "git", "rev-parse", "--short", "HEAD"))
	}
	tag := func(rows ...string) (string, error) {
		write("docs/install/upgrade.md", "| version | commit |\n|---|---|\n"+strings.Join(rows, ""))
		out, err := exec.Command("bash", ".ci/tags").CombinedOutput()
		return string(out), err
	}
	row := func(version, commit string) string {
		return fmt.Sprintf("| %s | `%s` | `this` and that |\n", version, commit)
	}
	first, second := commit(), commit()

	out, err := tag("| 0.10.0 | not yet released | more |\n", row("0.9.0", first))
	require.NoError(t, err, out)
	require.Equal(t, "v0.9.0 "+first+"\n", out)

	for reason, wrong := range map[string]string{
		"v0.9.0 is at " + first: row("0.9.0", second),
		"lacks abcdef01":        row("0.8.0", "abcdef01"),
	} {
		out, err = tag(row("0.10.0", second), wrong)
		require.Error(t, err)
		require.Contains(t, out, reason)
		require.Equal(t, "v0.9.0\n", run(t, "git", "tag"))
	}

	for range 2 {
		out, err = tag(row("0.10.0", second), row("0.9.0", first))
		require.NoError(t, err, out)
		require.Equal(t, "v0.9.0 "+first+"\nv0.10.0 "+second+"\n", out)
	}
}
