package report

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"regexp"
	"strings"
)

// goBenchmark is the output of a benchmark of `go test`.
type goBenchmark struct {
	cases   []string              // in their order
	figures map[[2]string]float64 // by case and unit
}

// figure returns NaN for what was not measured.
func (b goBenchmark) figure(name, unit string) float64 {
	if value, ok := b.figures[[2]string{name, unit}]; ok {
		return value
	}
	return math.NaN()
}

// sum takes 0 for what was not measured.
func (b goBenchmark) sum(name string, units ...string) (total float64) {
	for _, unit := range units {
		total += b.figures[[2]string{name, unit}]
	}
	return total
}

var goResult = regexp.MustCompile(`(?m)^Benchmark\w+/(\S+?)(?:-\d+)?\s+\d+\s+(.*)$`)

// readGoBenchmark returns no cases if the file does not exist.
func readGoBenchmark(file string) (goBenchmark, error) {
	b := goBenchmark{figures: make(map[[2]string]float64)}
	output, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	for _, m := range goResult.FindAllStringSubmatch(string(output), -1) {
		name := strings.ReplaceAll(m[1], "_", " ")
		b.cases = append(b.cases, name)
		for text := range strings.SplitSeq(m[2], "\t") {
			var value float64
			var unit string
			if _, err := fmt.Sscan(text, &value, &unit); err != nil {
				return b, fmt.Errorf("%s: %s: %w", file, name, err)
			}
			b.figures[[2]string{name, unit}] = value
		}
	}
	return b, err
}
