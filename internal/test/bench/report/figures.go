package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// spread is a middle value, usually the median, with the smallest and the largest round; NaN if there are none.
type spread struct{ middle, low, high float64 }

func spreadOf(rounds []float64) spread {
	if len(rounds) == 0 {
		return spread{math.NaN(), math.NaN(), math.NaN()}
	}
	v := slices.Sorted(slices.Values(rounds))
	return spread{(v[(len(v)-1)/2] + v[len(v)/2]) / 2, v[0], v[len(v)-1]}
}

func (s spread) there() bool { return !math.IsNaN(s.middle) }

func (s spread) String() string {
	if !s.there() {
		return "–"
	}
	return fmt.Sprintf("**%.2f** (%.2f–%.2f)", s.middle, s.low, s.high)
}

// ratio divides a measure of one point by a measure of the same or another one, round by round: what
// disturbs the machine for longer than a round disturbs both sides. Rounds that only one side has, or
// in which the divisor is 0, do not count.
func ratio(a *Point, measure string, b *Point, by string) spread {
	var rounds []float64
	if a != nil && b != nil {
		for i := range min(len(a.Values[measure]), len(b.Values[by])) {
			if d := b.Values[by][i]; d != 0 {
				rounds = append(rounds, a.Values[measure][i]/d)
			}
		}
	}
	return spreadOf(rounds)
}

// timeRatio divides the mean CPU times of two points, so it agrees with the times beside it. The range is over the rounds.
func timeRatio(a, b *Point) spread {
	s := ratio(a, CPU, b, CPU)
	s.middle = a.mean(CPU) / b.mean(CPU)
	return s
}

func total(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum
}

// round keeps so many significant digits, and rounds halves up, unlike strconv.
func round(v float64, digits int) float64 {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v*(1+1e-12), 'g', digits, 64), 64) // it reads what it wrote
	return rounded
}

func number(v float64, digits int) string {
	if math.IsNaN(v) {
		return "–"
	}
	return strconv.FormatFloat(v, 'f', digits, 64)
}

func percent(v float64, digits int) string {
	if math.IsNaN(v) {
		return "–"
	}
	return number(100*v, digits) + " %"
}

// between writes the smallest and the largest of some figures, or one if they read the same.
func between(values []float64, format func(float64) string) string {
	s := spreadOf(values)
	low, high := format(s.low), format(s.high)
	if low == high {
		return low
	}
	return low + " to " + high
}

func wholePercent(v float64) string { return percent(v, 0) }

func seconds(micros float64) string { return number(micros/1e6, 2) + " s" }

func millis(micros float64) string { return number(micros/1e3, 1) + " ms" }

func duration(micros float64) string { return scaled(micros, 1000, " µs", " ms", " s") }

// factor writes a ratio with two significant digits.
func factor(v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	return trim(round(v, 2))
}

// thousands writes a large count: 1500 is 1.5k.
func thousands(v float64) string { return scaled(v, 1000, "", "k", "M", "G") }

// size writes a number of bytes.
func size(bytes float64) string { return scaled(bytes, 1024, " B", " KiB", " MiB", " GiB") }

func scaled(v, step float64, units ...string) string {
	if math.IsNaN(v) {
		return "–"
	}
	for v >= step && len(units) > 1 {
		v, units = v/step, units[1:]
	}
	return trim(v) + units[0]
}

func trim(v float64) string { return strconv.FormatFloat(round(v, 3), 'f', -1, 64) }
