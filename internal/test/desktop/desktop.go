// Package desktop recognizes the files that file managers leave in the folders of a clone.
package desktop

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// IsLitter reports whether a path names such a file of macOS, Windows, WSL or KDE.
func IsLitter(path string) bool {
	name := strings.ToLower(filepath.Base(path))
	return slices.Contains([]string{".ds_store", "thumbs.db", "desktop.ini", ".directory"}, name) ||
		strings.HasPrefix(name, "._") || strings.HasSuffix(name, ":zone.identifier")
}

// Glob is filepath.Glob without litter.
func Glob(pattern string) ([]string, error) {
	paths, err := filepath.Glob(pattern)
	return slices.DeleteFunc(paths, IsLitter), err
}

// HideFromCorpus must precede f.Fuzz in a target with seeds in testdata, because Go takes each file there for a seed. If the seeds
// have litter, the test goes on in a temporary directory with a clean copy of them. A run with -fuzz stays where it can save its findings.
func HideFromCorpus(f *testing.F) {
	corpus := filepath.Join("testdata", "fuzz", f.Name())
	paths, _ := filepath.Glob(filepath.Join(corpus, "*")) // the pattern is valid
	if !slices.ContainsFunc(paths, IsLitter) || flag.Lookup("test.fuzz").Value.String() != "" {
		return
	}
	clean := f.TempDir()
	if err := os.CopyFS(filepath.Join(clean, corpus), os.DirFS(corpus)); err != nil {
		f.Fatal(err)
	}
	for _, path := range paths {
		if !IsLitter(path) {
			continue
		}
		if err := os.Remove(filepath.Join(clean, path)); err != nil {
			f.Fatal(err)
		}
	}
	f.Chdir(clean)
}
