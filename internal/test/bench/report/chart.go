package report

import (
	"html"
	"math"
	"strings"
)

// chartFile is the README's chart, beside the results.
const chartFile = "headline.svg"

// panel shows one measure of the first pair of stacks.
type panel struct {
	title     string
	situation string // empty for the total of all situations
	measure   measure
}

var panels = []panel{
	{"Old values served, in all situations", "", oldReads},
	{"Timely replies a second, at capacity", "capacity", timelyRate},
	{"Cache servers' CPU per request, at capacity", "capacity", cacheTime},
	{"Failed requests after a flush", "a flush", failures},
}

// bar is the figure of one stack.
type bar struct {
	stack, colour string
	value         float64
}

func (p panel) bars(market goBenchmark) []bar {
	pair := marketPairs[0]
	bars := []bar{{stack: pair.rival, colour: "#a8b0b8"}, {stack: pair.own, colour: "#0969da"}}
	for _, x := range matches(market) {
		if x.marketPair == pair && (p.situation == "" || p.situation == x.situation) {
			rival, own := x.figures(p.measure)
			bars[0].value += rival
			bars[1].value += own
		}
	}
	return bars
}

// remark returns the words that limit what the panel shows, if there are any.
func (p panel) remark(market goBenchmark) string {
	v := match{marketPairs[0], market, p.situation}.judge(p.measure)
	if p.measure.pooling == totalOfRounds && v != oneRound {
		return ""
	}
	return v.remark()
}

const panelWidth, panelHeight, panelsPerRow = 400, 130, 2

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
	const barsBegin, longestBar = 92, 200
	hint := "shorter is better"
	if p.measure.better == moreIsBetter {
		hint = "longer is better"
	}
	w.printf(`<text y="30" font-size="15" font-weight="bold">%s</text>`+"\n", html.EscapeString(p.title))
	w.printf(`<text y="48" font-size="13" fill="#59636e">%s</text>`+"\n", hint+p.remark(market))
	bars := p.bars(market)
	largest := max(1, bars[0].value, bars[1].value)
	for i, b := range bars {
		length := int(math.Ceil(longestBar * b.value / largest))
		baseline := 76 + 28*i
		w.printf(`<text y="%d">%s</text>`, baseline, b.stack)
		w.printf(`<rect x="%d" y="%d" width="%d" height="22" fill="%s"/>`, barsBegin, baseline-16, length, b.colour)
		w.printf(`<text x="%d" y="%d" font-weight="bold">%s</text>`+"\n", barsBegin+length+6, baseline, p.measure.format(b.value))
	}
}

// chartText has the figures of the chart for readers who cannot see it.
func chartText(market goBenchmark) string {
	var lines []string
	for _, p := range panels {
		var values []string
		for _, b := range p.bars(market) {
			values = append(values, b.stack+" "+p.measure.format(b.value))
		}
		lines = append(lines, p.title+p.remark(market)+": "+strings.Join(values, ", ")+".")
	}
	return strings.Join(lines, "\n")
}
