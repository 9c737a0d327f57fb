package report

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// Name is the page's file, Dir the directory beside it for all others.
	Name = "benchmarks.md"
	Dir  = "benchmarks"
)

// section describes one experiment on the page.
type section struct {
	experiment string
	title      string
	method     string
	write      func(*writer, *Run)
}

// Order is that of the experiments on the page.
func Order() []string {
	var out []string
	for _, s := range sections {
		out = append(out, s.experiment)
	}
	return out
}

const intro = `# Benchmarks

This page compares leasecached with memcached and Redis, and measures its cost in front of PostgreSQL. It is generated from the stored
results; [How to run it](#how-to-run-it) shows how to repeat them.

One load generator measures the servers in alternating rounds (A B C A B C …). The server runs on one processor core, and the generator
on another. A run fails if a server returns a wrong byte, or misses a key that it should hold.

Figures are medians over the rounds. Ratios are computed for each round, and printed in bold with the smallest and largest value in
parentheses. Unless a section says otherwise, **a ratio above 1 means that leasecached is better**. Where the project has set a goal
for a figure, ✓ or ✗ shows whether it was reached.

`

const footer = `## How to run it

` + "```" + `
make bench                  # everything; takes about 45 minutes and rewrites this page
make bench BENCH=quick      # short runs; takes a few minutes and writes to bin/bench
MEMCACHED=path,path REDIS=path make bench
go run ./internal/test/bench -help
` + "```" + `

The benchmarks need Linux and two cores, and skip servers that are not installed. They look for PostgreSQL's programs in ` + "`PATH`" + ` or in
` + "`LEASECACHE_PG_BIN`" + `. PostgreSQL's data goes to ` + "`TMPDIR`" + `, so its commits wait for that disk. The files of the disk tier also go there, and
need 6 GiB.

| option of ` + "`go run ./internal/test/bench`" + ` | effect |
|---|---|
| ` + "`-run tieron,diskhits`" + ` | measures only these sections, and keeps the others |
| ` + "`-base path`" + ` | also measures another build of leasecached |
| ` + "`-render`" + ` | regenerates this page from the results in [benchmarks/](benchmarks) |

` + "`make microbench`" + ` runs the microbenchmarks of the parser, the rules, the store and the server. ` + "`make microdiff`" + ` compares them with
` + "`bin/micro-baseline.txt`" + `, which ` + "`make microbase`" + ` writes for this machine.
`

// Render writes the page and its plots from the results beside it.
func Render(out string) error {
	runs, err := Read(filepath.Join(out, Dir))
	if err != nil {
		return err
	}
	files, err := render(runs)
	if err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(out, name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// render returns the files of the page, by name.
func render(runs []*Run) (map[string][]byte, error) {
	w := &writer{files: map[string][]byte{}}
	for _, s := range sections {
		for _, r := range runs {
			if r.Experiment == s.experiment {
				w.printf("## %s\n\n%s\n\n%s\n\n", s.title, s.method, origin(r))
				s.write(w, r)
			}
		}
	}
	w.files[Name] = []byte(intro + w.summary(runs) + w.String() + footer)
	return w.files, w.err
}

// writer collects the sections and their plots.
type writer struct {
	strings.Builder
	files  map[string][]byte
	err    error // of the first plot that could not be drawn
	goals  int
	missed []string
}

func (w *writer) printf(format string, args ...any) { fmt.Fprintf(w, format, args...) }

// goal marks a figure that has one.
func (w *writer) goal(name string, reached bool, goal string) string {
	w.goals++
	if reached {
		return " ✓ " + goal
	}
	w.missed = append(w.missed, name)
	return " ✗ " + goal
}

// table writes rows; the first column is text, the others are figures.
func (w *writer) table(header []string, rows [][]string) {
	if len(rows) == 0 {
		return
	}
	w.printf("| %s |\n|---|%s\n", strings.Join(header, " | "), strings.Repeat("---:|", len(header)-1))
	for _, r := range rows {
		w.printf("| %s |\n", strings.Join(r, " | "))
	}
	w.WriteString("\n")
}

// byServer writes a table with a column for each server and a row for each label. cell gets the
// number of the row. The first server is this tree's leasecached.
func (w *writer) byServer(r *Run, corner string, labels []string, cell func(row int, s Server, own bool) string) {
	header := []string{corner}
	for _, s := range r.Servers {
		header = append(header, s.Name)
	}
	var rows [][]string
	for i, label := range labels {
		line := []string{label}
		for column, s := range r.Servers {
			line = append(line, cell(i, s, column == 0))
		}
		rows = append(rows, line)
	}
	w.table(header, rows)
}

// summary names the machine and the missed goals.
func (w *writer) summary(runs []*Run) string {
	var lines []string
	add := func(line string) {
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	for _, r := range runs {
		if r.Machine == runs[0].Machine {
			add("Measured on: " + r.Machine + ".")
		} else {
			add("Some sections were measured on: " + r.Machine + ".")
		}
		for _, name := range r.Missing {
			add("**" + name + " was not installed** for some of the measurements.")
		}
		if r.Mode != "full" {
			add("**Some figures are from quick runs**, which are short; each section names its command.")
		}
	}
	if w.goals > 0 {
		add(fmt.Sprintf("%d of %d goals are reached.", w.goals-len(w.missed), w.goals))
	}
	if len(w.missed) > 0 {
		add("Missed: " + strings.Join(w.missed, "; ") + ".")
	}
	return strings.Join(lines, " ") + "\n\n"
}

// origin describes how the figures of a section were measured.
func origin(r *Run) string {
	text := fmt.Sprintf("Measured %s in %.0f s by `%s`", r.Began.Format("2006-01-02"), r.Seconds, r.Command)
	all := map[string][]float64{}
	for _, p := range r.Points {
		for measure, rounds := range p.Values {
			all[measure] = append(all[measure], rounds...)
		}
	}
	if len(all[Postgres]) > 0 {
		text += fmt.Sprintf(" with PostgreSQL %g", all[Postgres][0])
	}
	if server, load := spreadOf(all[Foreign]), spreadOf(all[LoadForeign]); server.there() {
		text += fmt.Sprintf("; other processes used %.0f %% of the server core (at most %.0f %%) and %.0f %% of the load core (at most %.0f %%)",
			100*server.median, 100*server.high, 100*load.median, 100*load.high)
	}
	return text + "."
}
