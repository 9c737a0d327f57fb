package report

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// The README's figures are between these lines.
const (
	readmeBegin = "<!-- written by go run ./internal/test/bench -render -->\n"
	readmeEnd   = "<!-- end of the figures -->\n"
)

// RenderReadme replaces the figures in the README at path with those of the page in out.
func RenderReadme(out, path string) error {
	all, err := readResults(out)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	updated, err := readme(string(text), all)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, []byte(updated), 0o644)
}

// readme inserts the chart, with its figures as the alternative text.
func readme(text string, all results) (string, error) {
	before, rest, _ := strings.Cut(text, readmeBegin)
	_, after, found := strings.Cut(rest, readmeEnd)
	if !found {
		return "", errors.New("the comments around the figures are missing")
	}
	image := fmt.Sprintf("\n![%s](docs/reference/%s/%s)\n", all.chartText(), Dir, chartFile)
	return before + readmeBegin + image + readmeEnd + after, nil
}
