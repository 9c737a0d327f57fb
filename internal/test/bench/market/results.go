package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/leasecache/leasecache/internal/build"
)

// result is one stack in one situation.
type result struct {
	stack, situation string
	loadsOnReplica   bool
	turns            []*turn // one for each round
	rival            *result
}

type results []*result

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func (r *result) median(of func(*turn) float64) float64 {
	var values []float64
	for _, t := range r.turns {
		values = append(values, of(t))
	}
	return median(values)
}

// ratios compares the timely replies of each round with the rival's.
func (r *result) ratios() (all []float64) {
	for round, t := range r.turns {
		all = append(all, t.rate()/max(r.rival.turns[round].rate(), 1))
	}
	return all
}

func (r *result) sum() *turn {
	sum := new(turn)
	for _, t := range r.turns {
		sum.add(&t.tally)
		sum.add(&t.after)
		sum.usage = sum.usage.plus(t.usage)
		sum.oversold += t.oversold
	}
	return sum
}

type figure struct {
	unit  string
	value float64
}

// comparison has the median, the least and the most of the ratios.
func (r *result) comparison() []figure {
	ratios := r.ratios()
	return []figure{{"ratio", median(ratios)}, {"least", slices.Min(ratios)}, {"most", slices.Max(ratios)}}
}

// figures has times and statements for each request.
func (r *result) figures() []figure {
	t := r.sum()
	each := func(total float64) float64 { return total / float64(t.Requests) }
	micros := func(total time.Duration) float64 { return each(float64(total.Microseconds())) }
	return []figure{
		{"timely/s", r.median((*turn).rate)},
		{"p99-µs", r.median(func(t *turn) float64 { return float64(t.p99().Microseconds()) })},
		{"after-µs", r.median(func(t *turn) float64 { return float64(t.after.p99().Microseconds()) })},
		{"instances-µs", micros(t.Processor)},
		{"cache-µs", micros(t.cacheTime)},
		{"primary-µs", micros(t.primaryTime)},
		{"standby-µs", micros(t.standbyTime)},
		{"on-primary", each(float64(t.onPrimary))},
		{"on-replica", each(float64(t.onReplica))},
		{"trips", each(float64(t.Trips))},
		{"recovery-s", r.median(func(t *turn) float64 { return t.recovery.Seconds() })},
		{"failing-s", r.median(func(t *turn) float64 { return t.failingFor.Seconds() })},
		{"cold-s", r.median(func(t *turn) float64 { return t.coldFor.Seconds() })},
		{"peak-cores", r.median(func(t *turn) float64 { return t.databasePeak.Seconds() })},
		{"requests", float64(t.Requests)},
		{"reads", float64(t.Reads - t.FailedReads)}, // that have got a row
		{"old", float64(t.Old)},
		{"failed", float64(t.Failed)},
		{"shed", float64(t.Shed)},
		{"failed-pages", float64(t.FailedPages)},
		{"lost-carts", float64(t.LostCarts)},
		{"oversold", float64(t.oversold)},
		{"%hits", 100 * t.hitShare()},
		{"%copies", 100 * float64(t.Copies) / float64(t.Reads)},
		{"MiB", float64(t.Memory >> 20)},
	}
}

func (all results) printTable(to io.Writer) {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	defer w.Flush()
	for _, f := range slices.Concat(all[0].comparison(), all[0].figures()) {
		fmt.Fprintf(w, "\t%s", f.unit)
	}
	for _, r := range all {
		fmt.Fprintf(w, "\n%s: %s", r.situation, r.stack)
		for _, f := range slices.Concat(r.comparison(), r.figures()) {
			fmt.Fprintf(w, "\t%s", rounded(f.value))
		}
	}
	fmt.Fprintln(w)
}

func rounded(value float64) string {
	if value >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.3g", value)
}

// save writes the results of the undisturbed stacks into one file of a directory, and after a run of all situations the others into a
// second one. It does nothing without a directory.
func (all results) save(dir string, hasAllSituations bool) error {
	if dir == "" {
		return nil
	}
	var calm, others results
	for _, r := range all {
		if !r.loadsOnReplica && (r.situation == atCapacity.name || r.situation == steadyLoad.name) {
			calm = append(calm, r)
		} else {
			others = append(others, r)
		}
	}
	err := calm.write(filepath.Join(dir, "market-steady.txt"))
	if hasAllSituations {
		err = errors.Join(err, others.write(filepath.Join(dir, "market.txt")))
	}
	return err
}

// write writes the rival of each stack, and a line for each round.
func (all results) write(path string) error {
	var text strings.Builder
	fmt.Fprintf(&text, "release: %s\ncpu: %s\n", build.Next, processor())
	for _, k := range stacks {
		if !k.IsValkey {
			fmt.Fprintf(&text, "rival of %s: %s\n", k.Name, stacks[k.rival()].Name)
		}
	}
	for _, r := range all {
		for _, t := range r.turns {
			round := result{turns: []*turn{t}}
			fmt.Fprintf(&text, "BenchmarkMarket/%s\t1", strings.ReplaceAll(r.situation+"/"+r.stack, " ", "_"))
			for _, f := range round.figures() {
				fmt.Fprintf(&text, "\t%s %s", rounded(f.value), f.unit)
			}
			text.WriteString("\n")
		}
	}
	return os.WriteFile(path, []byte(text.String()), 0o644)
}

// processor returns the name of its model, or else of its architecture.
func processor() string {
	info, _ := os.ReadFile("/proc/cpuinfo") // without it, there is no match
	if model := regexp.MustCompile(`(?m)^model name\s*: (.+)$`).FindSubmatch(info); model != nil {
		return string(model[1])
	}
	return runtime.GOARCH
}
