package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/desktop"
)

// TestModelsNameWhatExists needs no Spin. It finds a step whose Go function was renamed.
func TestModelsNameWhatExists(t *testing.T) {
	var code strings.Builder
	for _, top := range []string{"client", "cmd", "internal/copywait", "internal/sqldeps", "lease", "server", "shard"} {
		require.NoError(t, filepath.WalkDir(filepath.Join("../../..", top), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || desktop.IsLitter(path) || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			code.Write(text)
			return err
		}))
	}
	declared := make(map[string]bool)
	for _, m := range regexp.MustCompile(`(?m)^(?:func \(\w+ \*?(\w+)(?:\[.*?\])?\) |func |type |\t)(\w+)\b`).FindAllStringSubmatch(code.String(), -1) {
		declared[m[1]+"."+m[2]] = true
	}
	files, err := desktop.Glob("*.pml")
	require.NoError(t, err)
	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	var listed []string
	for _, row := range regexp.MustCompile(`(?m)^\| \[[^]]+\]\((\w+\.pml)\)`).FindAllSubmatch(readme, -1) {
		listed = append(listed, string(row[1]))
	}
	require.NotEmpty(t, listed)
	require.ElementsMatch(t, listed, files, "the README has a row for each model")
	for _, file := range files {
		m, err := readModel(file)
		require.NoError(t, err)
		for _, comment := range regexp.MustCompile(`(?s)/\*.*?\*/`).FindAllString(strings.Join(m.lines, "\n"), -1) {
			for _, name := range regexp.MustCompile(`(\w+)\.([A-Za-z]+)(?:[^.\w]|\.\s)`).FindAllStringSubmatch(comment, -1) {
				assert.True(t, name[2] == "pml" || declared[name[1]+"."+name[2]] || declared["."+name[2]], "%s: %s", file, name[0])
			}
		}
	}
}
