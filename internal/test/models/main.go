// Command models checks the models in its directory with Spin; see README.md there. Run it from the top of the module, or with `make models`.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/test/desktop"
)

const directory = "internal/test/models"

var short = flag.Bool("short", false, "use the long bounds only to find the counterexamples")

func main() {
	only := flag.String("run", "", "only the models whose names contain this")
	flag.Parse()
	files, _ := desktop.Glob(filepath.Join(directory, "*"+*only+"*.pml")) // the pattern is valid
	if len(files) == 0 {
		fmt.Fprintln(os.Stderr, "models: there is no such model in", directory)
		os.Exit(2)
	}
	errs := make([]error, len(files))
	var all sync.WaitGroup
	for i, file := range files {
		all.Go(func() { errs[i] = check(file) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// model is a file, with what its head says.
type model struct {
	file   string
	lines  []string
	bounds []string // each is the definitions for one search
	long   []string // those of them that take minutes
	rules  []string
}

var (
	boundsLine = regexp.MustCompile(`(?m)^ \* (long )?bounds: (.*)$`)
	ruleLine   = regexp.MustCompile(`(?m)^\t([A-Z]\w+),? *\/\*`)
)

func readModel(file string) (*model, error) {
	text, err := os.ReadFile(file)
	head, _, _ := strings.Cut(string(text), "};")
	m := &model{file: file, lines: strings.Split(string(text), "\n")}
	for _, found := range boundsLine.FindAllStringSubmatch(head, -1) {
		m.bounds = append(m.bounds, found[2])
		if found[1] != "" {
			m.long = append(m.long, found[2])
		}
	}
	for _, found := range ruleLine.FindAllStringSubmatch(head, -1) {
		m.rules = append(m.rules, found[1])
	}
	if err == nil && (m.bounds == nil || m.rules == nil) {
		err = fmt.Errorf("%s lacks its bounds or its rules", file)
	}
	return m, err
}

func check(file string) error {
	m, err := readModel(file)
	if err != nil {
		return err
	}
	if err := m.checkDesign(); err != nil {
		return err
	}
	errs := make([]error, len(m.rules))
	var all sync.WaitGroup
	for i, rule := range m.rules {
		all.Go(func() { errs[i] = m.checkWithout(rule) })
	}
	all.Wait()
	return errors.Join(errs...)
}

var processors = make(chan struct{}, runtime.NumCPU())

func (m *model) search(bounds, without string) (*result, error) {
	processors <- struct{}{}
	defer func() { <-processors }()
	began := time.Now()
	r, err := search(m.file, strings.Fields(bounds), without)
	if err == nil && (without == "" || r.violation != "") {
		fmt.Printf("%5.1fs %-12s %s\n", time.Since(began).Seconds(), filepath.Base(m.file), r.describe(bounds, without))
	}
	return r, err
}

// checkDesign requires that no search finds a violation, and that each step is taken in some search. So each fault can happen, and so can a hit.
func (m *model) checkDesign() error {
	var unreached []step
	for i, bounds := range m.bounds {
		if *short && slices.Contains(m.long, bounds) {
			continue
		}
		r, err := m.search(bounds, "")
		if err != nil {
			return err
		}
		if r.violation != "" {
			return fmt.Errorf("%s, %s: %s\n%s", m.file, bounds, r.violation, r.trail)
		}
		if i == 0 {
			unreached = r.unreached
		}
		unreached = slices.DeleteFunc(unreached, func(s step) bool { return !slices.Contains(r.unreached, s) })
	}
	var errs []error
	for _, s := range unreached {
		if line := m.lines[s.line-1]; !strings.Contains(line, "without(") && !strings.Contains(line, "rule(") {
			errs = append(errs, fmt.Errorf("%s:%d: no search reaches %s", m.file, s.line, s.text))
		}
	}
	return errors.Join(errs...)
}

func (m *model) checkWithout(rule string) error {
	for _, bounds := range m.bounds {
		if r, err := m.search(bounds, rule); err != nil || r.violation != "" {
			return err
		}
	}
	return fmt.Errorf("%s: nothing breaks without the rule %s, so it is needless or modelled wrongly", m.file, rule)
}
