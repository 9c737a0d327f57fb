// Asmac writes an overlay with which Linux builds this module from the files that macOS uses:
//
//	asmac DIR && GOFLAGS=-overlay=DIR/overlay.json go test ./...
//
// That runs the portable twins of the files for Linux. The kernel, Go's library and other modules remain those of Linux.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: asmac DIR")
		os.Exit(2)
	}
	if err := writeOverlay(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "asmac:", err)
		os.Exit(1)
	}
}

var (
	buildLine        = regexp.MustCompile(`(?m)^//go:build .*$`)
	systemComparison = regexp.MustCompile(`runtime\.GOOS [!=]=`)
)

func writeOverlay(dir string) error {
	onLinux, err := sourcesFor("linux")
	if err != nil {
		return err
	}
	onMac, err := sourcesFor("darwin")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	replacements := map[string]string{}
	for path := range onLinux {
		if !onMac[path] {
			replacements[path] = "" // deletes the file
		}
	}
	for path := range onMac {
		original, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		source := string(original)
		if !onLinux[path] {
			source = buildLine.ReplaceAllString(source, "")
		}
		// The file still has to use its import of runtime.
		source = systemComparison.ReplaceAllStringFunc(source, func(comparison string) string {
			return strings.Replace(comparison, "GOOS", `GOOS[:0]+"darwin"`, 1)
		})
		if source == string(original) {
			continue
		}
		replacements[path] = filepath.Join(dir, strings.ReplaceAll(path, "/", "-")+".txt")
		if err := os.WriteFile(replacements[path], []byte(source), 0o644); err != nil {
			return err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replacements})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), overlay, 0o644)
}

// sourcesFor returns the absolute paths of the Go files that a system builds, with their tests.
func sourcesFor(system string) (map[string]bool, error) {
	const files = `{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}`
	format := files + strings.Replace(files, ".GoFiles", ".TestGoFiles", 1) + strings.Replace(files, ".GoFiles", ".XTestGoFiles", 1)
	list := exec.Command("go", "list", "-e", "-f", format, "./...")
	list.Env = append(os.Environ(), "GOOS="+system)
	list.Stderr = os.Stderr
	out, err := list.Output()
	paths := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		paths[strings.TrimSuffix(line, "\n")] = true
	}
	delete(paths, "")
	return paths, err
}
