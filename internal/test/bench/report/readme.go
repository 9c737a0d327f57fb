package report

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The README's figures are between these lines.
const (
	readmeBegin = "<!-- written by go run ./internal/test/bench -render -->\n"
	readmeEnd   = "<!-- end of the figures -->\n"
)

// RenderReadme replaces the figures in the README at path with those of the page in out.
func RenderReadme(out, path string) error {
	runs, err := Read(filepath.Join(out, Dir))
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	updated, err := readme(string(text), runs)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, []byte(updated), 0o644)
}

func readme(text string, runs []*Run) (string, error) {
	before, rest, _ := strings.Cut(text, readmeBegin)
	_, after, found := strings.Cut(rest, readmeEnd)
	if !found {
		return "", errors.New("the comments around the figures are missing")
	}
	w := &writer{}
	w.WriteString(before + readmeBegin)
	if r := runOf(runs, Headline); r != nil {
		labels := []string{Get50, Pipelined, Multiget, Set50}
		small, sized := len(labels), runOf(runs, Large)
		if sized != nil {
			labels = append(labels, "get of 100 kB", "set of 100 kB")
		}
		w.byServer(withClusters(r.onePerRival()), "processor time for a key", labels, func(row int, s Server) string {
			if row < small {
				return number(r.find(labels[row], 0, s.Name).Median(CPU), 2) + " µs"
			}
			if p := sized.find([]string{GetSized, SetFull}[row-small], 100_000, s.Name); p != nil {
				return number(p.Median(CPU), 1) + " µs"
			}
			return "–"
		})
		processor, _, _ := strings.Cut(r.Machine, ",")
		variant := func(name string) string { return number(cost(r, Get50, r.Servers[0].Name+", "+name).median, 2) }
		w.printf("Measured on one core (%s), with 1 M values of 100 bytes. The large values are from another run, so compare only within a row.\n", processor)
		w.WriteString("With three nodes, all requests go to one of them, and the time is that of all three.\n")
		w.printf("A `get` takes %s times as long with a lease, and %s times without io_uring, which many containers forbid.\n", variant(WithLease), variant(NoRing))
	}
	if r := runOf(runs, Memory); r != nil {
		var each []string
		for _, s := range r.onePerRival().Servers {
			each = append(each, number(r.find(Memory, 100, s.Name).Median(Overhead), 0)+" bytes in "+s.Name)
		}
		w.printf("Beyond its key and value, an item takes %s.\n", strings.Join(each, ", "))
	}
	w.endParagraph()
	return w.String() + readmeEnd + after, nil
}
