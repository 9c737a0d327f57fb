package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

const documents = "share/doc/leasecache"

// sharedFiles returns the files that are the same for all platforms. Man pages and completions come from the output of the
// programs, so it compiles them for this machine.
func (r release) sharedFiles() (tree, error) {
	dir, err := r.compile(runtime.GOOS, runtime.GOARCH)
	if err != nil {
		return nil, err
	}
	leasectl := filepath.Join(dir, "leasectl")
	help, err := outputOf(filepath.Join(dir, "leasecached"), "--help")
	if err != nil {
		return nil, err
	}
	t, err := pages()
	if err != nil {
		return nil, err
	}
	if t[documents+"/copyright"], err = licences(); err != nil {
		return nil, err
	}
	r.addManual(t, "leasecached", "Run a node of a Leasecache cluster", help, []string{"leasectl"})
	if err := r.addCommandManuals(t, leasectl, nil, "Inspect and operate a running leasecached"); err != nil {
		return nil, err
	}
	return t, addCompletions(t, leasectl, help)
}

var licenceFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)`)

// licences returns the project's licence and those of all modules that are linked into the programs. Most of them must be
// distributed with a binary.
func licences() ([]byte, error) {
	text, err := os.ReadFile("LICENSE")
	if err != nil {
		return nil, err
	}
	const format = `{{if .Standard}}Go={{.Root}}{{else if not .Module.Main}}{{.Module.Path}} {{.Module.Version}}={{.Module.Dir}}{{end}}`
	list, err := outputOf("go", "list", "-deps", "-f", format, "./cmd/leasecached", "./cmd/leasectl")
	if err != nil {
		return nil, err
	}
	for _, line := range slices.Compact(slices.Sorted(strings.Lines(list))) {
		module, dir, _ := strings.Cut(strings.TrimSpace(line), "=")
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if e.IsDir() || !licenceFile.MatchString(e.Name()) {
				continue
			}
			licence, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			text = fmt.Appendf(text, "\n==== %s: %s ====\n\n%s", module, e.Name(), licence)
		}
	}
	return text, nil
}
