package report

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
)

// goBenchmark is the output of a benchmark of `go test`. Each further line of a case is another round.
type goBenchmark struct {
	origin origin                  // from the lines "release:" and "cpu:"
	output []byte                  // for its other settings
	cases  []string                // in their order
	values map[[2]string][]float64 // by case and unit
}

func (b goBenchmark) rounds(name, unit string) []float64 { return b.values[[2]string{name, unit}] }

// figure returns the median, or NaN for what was not measured.
func (b goBenchmark) figure(name, unit string) float64 { return spreadOf(b.rounds(name, unit)).middle }

var goResult = regexp.MustCompile(`(?m)^Benchmark\w+/(\S+?)(?:-\d+)?\s+\d+\s+(.*)$`)

// setting returns the value of a line such as "cpu: AMD EPYC".
func setting(output []byte, key string) string {
	_, rest, _ := strings.Cut("\n"+string(output), "\n"+key+": ")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

// readGoBenchmark returns no cases if the file does not exist.
func readGoBenchmark(file string) (goBenchmark, error) {
	b := goBenchmark{values: make(map[[2]string][]float64)}
	output, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	b.output = output
	b.origin = origin{setting(output, "release"), setting(output, "cpu")}
	for _, m := range goResult.FindAllStringSubmatch(string(output), -1) {
		name := strings.ReplaceAll(m[1], "_", " ")
		if !slices.Contains(b.cases, name) {
			b.cases = append(b.cases, name)
		}
		for text := range strings.SplitSeq(m[2], "\t") {
			var value float64
			var unit string
			if _, err := fmt.Sscan(text, &value, &unit); err != nil {
				return b, fmt.Errorf("%s: %s: %w", file, name, err)
			}
			b.values[[2]string{name, unit}] = append(b.rounds(name, unit), value)
		}
	}
	return b, err
}
