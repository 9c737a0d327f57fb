package report

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// chartFile is the README's chart, beside the results.
const chartFile = "headline.svg"

// chartStacks are two pairs of a rival and Leasecache.
var chartStacks = []string{"Valkey", "Leasecache", "Valkey with a replica", "Leasecache, durable"}

// measure is a figure of the marketplace. All its bars have one scale.
type measure struct{ unit, title string }

var (
	oldReads  = measure{"old", "old reads"}
	timely    = measure{"timely/s", "replies a second within 100 ms"}
	lostCarts = measure{"lost-carts", "lost carts"}
	failed    = measure{"failed", "failed requests"}
)

// panels are the rows of the chart. The figures of a row come from the same turns.
var panels = []struct {
	situation, title string
	measures         []measure
}{
	{"capacity", "Full load", []measure{oldReads, timely}},
	{"a burst", "A burst", []measure{oldReads, timely}},
	{"a flush", "After a flush", []measure{oldReads, timely}},
	{"a crash", "A server crashes", []measure{lostCarts, failed}},
}

func (m measure) of(market goBenchmark, situation, stack string) float64 {
	return market.figures[[2]string{situation + "/" + stack, m.unit}]
}

func (m measure) largest(market goBenchmark) float64 {
	largest := 1.0
	for _, p := range panels {
		for _, stack := range chartStacks {
			if slices.Contains(p.measures, m) {
				largest = max(largest, m.of(market, p.situation, stack))
			}
		}
	}
	return largest
}

func chart(market goBenchmark) string {
	const width, panelHeight, labels, column, longest = 740, 116, 175, 275, 210
	const grey, blue = "#a8b0b8", "#0969da"
	var w writer
	text := func(x, y int, weight, s string) {
		w.printf(`<text x="%d" y="%d" font-weight="%s">%s</text>`+"\n", x, y, weight, html.EscapeString(s))
	}
	w.printf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"`, width, panelHeight*len(panels))
	w.WriteString(` font-family="sans-serif" font-size="13" fill="#1f2328">` + "\n")
	w.WriteString(`<rect width="100%" height="100%" rx="6" fill="#fff"/>` + "\n")
	for row, p := range panels {
		top := 22 + row*panelHeight
		text(12, top, "bold", p.title)
		for i, m := range p.measures {
			text(labels+i*column, top, "bold", m.title)
		}
		for n, stack := range chartStacks {
			y, colour := top+21+17*n+7*(n/2), []string{grey, blue}[n%2]
			text(12, y, "normal", stack)
			for i, m := range p.measures {
				x, value := labels+i*column, m.of(market, p.situation, stack)
				length := int(math.Ceil(longest * value / m.largest(market)))
				w.printf(`<rect x="%d" y="%d" width="%d" height="13" fill="%s"/>`, x, y-11, length, colour)
				text(x+length+5, y, "normal", thousands(value))
			}
		}
	}
	return w.String() + "</svg>\n"
}

// chartText has the figures of the chart for readers who cannot see it.
func chartText(market goBenchmark) string {
	text := strings.Join(chartStacks, "/") + "."
	for _, p := range panels {
		var parts []string
		for _, m := range p.measures {
			var values []string
			for _, stack := range chartStacks {
				values = append(values, thousands(m.of(market, p.situation, stack)))
			}
			parts = append(parts, strings.Join(values, "/")+" "+m.title)
		}
		text += fmt.Sprintf("\n%s: %s.", p.title, strings.Join(parts, ", "))
	}
	return text
}
