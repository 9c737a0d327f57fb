package report

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// Name is the page's file, Dir the directory beside it for the results.
	Name = "benchmarks.md"
	Dir  = "benchmarks"
	// ServersPage has the experiments with the servers.
	ServersPage = Dir + "/README.md"
)

// section describes one experiment on the page.
type section struct {
	experiment string
	title      string // neighbours with the same title share a heading
	method     string // begins with a line break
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

const heading = `# Benchmarks

The machine has two cores, which all processes share, and its speed varies. So the contestants take turns in short *rounds*,
and you can compare figures only within a row. A round trip takes 0.3 ms.

**` + rule + `**
Otherwise it is marked "no clear difference" or "one round", and another run may reverse it.

`

const intro = `# Benchmarks of the servers

One load generator measures the servers in alternating rounds (A B C A B C …). The server has one core, and the generator another.
Every byte of every reply is checked, except for the flags in the replies of leased hits and cycles.
Unless a section says otherwise, figures are medians over the rounds, and **bold** ratios are computed
for each round. Parentheses show the smallest and the largest round. Compare absolute times only within one experiment.

In the tables of CPU time and of pauses, a comparison without a [winner](../benchmarks.md) is marked "no clear difference".
The latencies, the crowds and TLS have as few as three rounds, and so name no winner.

Each experiment has a name, such as ` + "`headline`" + `, with which you can [repeat it](../benchmarks.md#how-to-run-it).
`

const footer = `## The servers

[The servers' page](benchmarks/README.md) compares leasecached with memcached and Valkey: CPU time, latency, memory, TLS and takeovers.
One node mostly needs less CPU time to get and set small values.

**The rivals win** with values of 100 kB, and in the sets of 1 MB. memcached also wins the cycle of invalidating and filling
a key, and the quiet load of 200 requests a second. A very small memcached needs less memory than our smallest node.
Both rivals mostly need less CPU time than three nodes that forward a plain client's requests. The Go client avoids that
forwarding, because it knows the owners.

The servers' page also shows how much ` + "`Update`" + ` lowers the rate of small writes.

## How to run it

` + "```" + `
make market     # the marketplace, in under an hour; ONLY=burst runs one situation of a small one
make market ARGS='-situations steady'   # only its capacity and its steady load, in about ten minutes
make netbench   # round trips, the connector and copies, in about eight minutes
make bench      # the servers, in about 45 minutes; BENCH=quick takes a few
go run ./internal/test/bench -run headline,tls   # single experiments; -help has the options
` + "```" + `

They need Linux, PostgreSQL, Valkey and 6 GiB in ` + "`TMPDIR`" + `; the first two also need root.
The [stored results](benchmarks) have all rounds, further measures, and [single parts](benchmarks/parts.md) such as
durable keys and the follower.
`

// results are all that is stored beside the page.
type results struct {
	runs                                   []*Run
	steady, market, forum, copies, drivers goBenchmark
}

func readResults(out string) (r results, err error) {
	files := map[string]*goBenchmark{
		steadyFile: &r.steady, marketFile: &r.market, forumFile: &r.forum, nearFile: &r.copies, driversFile: &r.drivers,
	}
	for file, into := range files {
		if *into, err = readGoBenchmark(filepath.Join(out, Dir, file)); err != nil {
			return r, err
		}
	}
	r.runs, err = Read(filepath.Join(out, Dir))
	return r, err
}

// files returns the two pages and the chart by their paths.
func (r results) files() map[string]string {
	programs := marketSection(r.steady, r.market) + driversSection(r.drivers) + forumSection(r.forum) + nearSection(r.copies)
	return map[string]string{
		Name:                          heading + programs + footer,
		ServersPage:                   render(r.runs),
		filepath.Join(Dir, chartFile): r.chart(),
	}
}

// Render writes the page and the chart from the results in a directory.
func Render(out string) error {
	all, err := readResults(out)
	if err != nil {
		return err
	}
	err = os.MkdirAll(filepath.Join(out, Dir), 0o755)
	for name, text := range all.files() {
		err = errors.Join(err, os.WriteFile(filepath.Join(out, name), []byte(text), 0o644))
	}
	return err
}

// render returns the servers' page.
func render(runs []*Run) string {
	w, title := &writer{}, ""
	for _, s := range sections {
		r := runOf(runs, s.experiment)
		if r == nil {
			continue
		}
		if s.title != title {
			title = s.title
			w.printf("## %s\n\n", title)
		}
		w.printf("`%s` (%s):%s\n", s.experiment, r.origin(), s.method)
		s.write(w, r)
		w.endParagraph()
	}
	return strings.TrimSpace(intro+summary(runs)+w.String()) + "\n"
}

// runOf returns the run of an experiment, or nil.
func runOf(runs []*Run, experiment string) *Run {
	if i := slices.IndexFunc(runs, func(r *Run) bool { return r.Experiment == experiment }); i >= 0 {
		return runs[i]
	}
	return nil
}

// writer collects Markdown.
type writer struct{ strings.Builder }

func (w *writer) printf(format string, args ...any) { fmt.Fprintf(w, format, args...) }

func (w *writer) endParagraph() {
	for w.Len() > 0 && !strings.HasSuffix(w.String(), "\n\n") {
		w.WriteString("\n")
	}
}

// table writes rows; the first column is text, the others are figures.
func (w *writer) table(header []string, rows [][]string) {
	if len(rows) == 0 {
		return
	}
	w.endParagraph()
	w.printf("| %s |\n|---|%s\n", strings.Join(header, " | "), strings.Repeat("---:|", len(header)-1))
	for _, r := range rows {
		w.printf("| %s |\n", strings.Join(r, " | "))
	}
	w.WriteString("\n")
}

// byServer writes a table with a column for each server and a row for each label. cell gets the
// number of the row.
func (w *writer) byServer(r *Run, corner string, labels []string, cell func(row int, s Server) string) {
	header := []string{corner}
	for _, s := range r.Servers {
		header = append(header, s.Name)
	}
	var rows [][]string
	for i, label := range labels {
		line := []string{label}
		for _, s := range r.Servers {
			line = append(line, cell(i, s))
		}
		rows = append(rows, line)
	}
	w.table(header, rows)
}

// summary names the machines, and what makes figures less reliable.
func summary(runs []*Run) string {
	var machines, disturbed, warnings []string
	add := func(to *[]string, text string) { *to = appendNew(*to, text) }
	for _, r := range runs {
		add(&machines, r.Machine)
		for _, name := range r.Missing {
			add(&warnings, "**"+name+" was not installed** for some of the measurements.\n")
		}
		if r.Mode != "full" {
			add(&warnings, "**Some figures are from quick runs**, which are short.\n")
		}
		if others := spreadOf(r.all(Foreign)).middle; others >= 0.1 {
			add(&disturbed, fmt.Sprintf("`%s` (%s)", r.Experiment, wholePercent(others)))
		}
	}
	if len(disturbed) > 0 {
		add(&warnings, "Other processes used a tenth or more of the server core during "+strings.Join(disturbed, ", ")+".\n")
	}
	return "Measured on: " + strings.Join(machines, "; ") + ".\n" + strings.Join(warnings, "") + "\n"
}
