package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPageOfTheClientHasItsLog: docs/client/monitoring.md has each line that the client logs.
func TestPageOfTheClientHasItsLog(t *testing.T) {
	page, err := os.ReadFile("../../../docs/client/monitoring.md")
	require.NoError(t, err)
	files, err := filepath.Glob("../../../client/*.go")
	require.NoError(t, err)
	below, err := filepath.Glob("../../../client/internal/conn/*.go")
	require.NoError(t, err)
	files = append(files, below...)
	lines := 0
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		src, err := os.ReadFile(name)
		require.NoError(t, err)
		for _, call := range regexp.MustCompile(`\.(?:Debug|Info|Warn|Error)\(\s*"([^"]*)"`).FindAllStringSubmatch(string(src), -1) {
			line, ours := strings.CutPrefix(call[1], "leasecache: ")
			require.True(t, ours, "%s logs %q", name, call[1])
			require.Contains(t, string(page), "`"+line+"`", name)
			lines++
		}
	}
	require.Greater(t, lines, 10)
}
