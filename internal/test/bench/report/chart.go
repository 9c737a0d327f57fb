package report

import (
	"html"
	"math"
	"strings"
)

// chartFile is the README's chart, beside the results.
const chartFile = "headline.svg"

// contestants are the stacks in the chart.
var contestants = []struct{ stack, colour string }{{"Valkey", "#a8b0b8"}, {"Leasecache", "#0969da"}}

// panel shows one measure of the marketplace. In all panels less is better, so a long bar is always bad.
type panel struct {
	title, situation string
	units            []string // their figures are added
	format           func(float64) string
}

const direction = "shorter is better"

var panels = []panel{
	{"Old values served in a burst", "a burst", []string{"old"}, thousands},
	{"CPU per request at full load", "capacity", processorUnits, duration},
	{"Failed requests after a flush", "a flush", []string{"failed"}, thousands},
	{"Latency during a deploy (p99)", "a deploy", []string{"p99-µs"}, duration},
}

func (p panel) of(market goBenchmark, stack string) float64 {
	return market.sum(p.situation+"/"+stack, p.units...)
}

const panelWidth, panelHeight, panelsPerRow = 370, 130, 2

func chart(market goBenchmark) string {
	width, height := panelWidth*panelsPerRow, panelHeight*len(panels)/panelsPerRow
	var w writer
	w.printf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"`, width, height)
	w.WriteString(` font-family="sans-serif" font-size="14" fill="#1f2328">` + "\n")
	w.WriteString(`<rect width="100%" height="100%" rx="6" fill="#fff"/>` + "\n")
	for i, p := range panels {
		column, row := i%panelsPerRow, i/panelsPerRow
		w.printf(`<g transform="translate(%d %d)">`+"\n", 18+column*panelWidth, row*panelHeight)
		p.draw(&w, market)
		w.WriteString("</g>\n")
	}
	return w.String() + "</svg>\n"
}

func (p panel) draw(w *writer, market goBenchmark) {
	const barsBegin, longestBar = 92, 175
	w.printf(`<text y="30" font-size="16" font-weight="bold">%s</text>`+"\n", html.EscapeString(p.title))
	w.printf(`<text y="48" font-size="13" fill="#59636e">%s</text>`+"\n", direction)
	largest := 1.0
	for _, c := range contestants {
		largest = max(largest, p.of(market, c.stack))
	}
	for i, c := range contestants {
		value := p.of(market, c.stack)
		length := int(math.Ceil(longestBar * value / largest))
		baseline := 76 + 28*i
		w.printf(`<text y="%d">%s</text>`, baseline, c.stack)
		w.printf(`<rect x="%d" y="%d" width="%d" height="22" fill="%s"/>`, barsBegin, baseline-16, length, c.colour)
		w.printf(`<text x="%d" y="%d" font-weight="bold">%s</text>`+"\n", barsBegin+length+6, baseline, p.format(value))
	}
}

// chartText has the figures of the chart for readers who cannot see it.
func chartText(market goBenchmark) string {
	var lines []string
	for _, p := range panels {
		var values []string
		for _, c := range contestants {
			values = append(values, c.stack+" "+p.format(p.of(market, c.stack)))
		}
		lines = append(lines, p.title+": "+strings.Join(values, ", ")+".")
	}
	return strings.Join(lines, "\n")
}
