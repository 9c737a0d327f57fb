package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/desktop"
)

// A quick test that uses a program only where it is installed passes in CI, which runs the quick tier before it installs
// anything, and may fail on a developer's machine.
func TestQuickTierLooksForNoProgram(t *testing.T) {
	g, err := load(module + "/...")
	require.NoError(t, err)
	lookPath := regexp.MustCompile(`\bexec\.LookPath\(`)
	for path, n := range g {
		if !under(module, path) {
			continue
		}
		files, err := desktop.Glob(filepath.Join(n.dir, "*_test.go"))
		require.NoError(t, err)
		for _, file := range files {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			if lookPath.Match(text) {
				t.Errorf("%s: find programs with process.LookPath, which skips the test in the quick tier", file)
			}
		}
	}
}
