package report

import (
	"html"
	"math"
	"strings"
)

// chartFile is the README's chart, beside the results.
const chartFile = "headline.svg"

// panel shows one measure of the main pair.
type panel struct {
	title        string
	situation    string // empty for the total of all situations
	measure      measure
	amongReads   bool // each figure is followed by the number of all reads
	countServers bool // each figure is followed by the number of servers, and one node gets a bar too
}

var panels = []panel{
	{title: "Old values served, in all situations", measure: oldReads, amongReads: true},
	{title: "Timely replies a second, at capacity", situation: "capacity", measure: timelyRate},
	{title: "Cache servers' CPU per request, at capacity", situation: "capacity", measure: cacheTime, countServers: true},
	{title: "Failed requests after a flush", situation: "a flush", measure: failures},
}

// bar is the figure of one stack.
type bar struct {
	stack, colour string
	value         float64
	note          string // follows the figure
}

func (p panel) bars(market goBenchmark) []bar {
	const grey, blue = "#a8b0b8", "#0969da"
	rival, own := p.figures(market, mainPair, p.measure)
	bars := []bar{{stack: mainPair.rival, colour: grey, value: rival}, {stack: mainPair.own, colour: blue, value: own}}
	if p.amongReads {
		rivalReads, ownReads := p.figures(market, mainPair, allReads)
		bars[0].note = " in " + thousands(rivalReads) + " reads"
		bars[1].note = " in " + thousands(ownReads) + " reads"
	}
	if p.countServers {
		bars[0].note = " on one server"
		bars[1].note = " on three nodes"
		_, single := p.figures(market, oneNodePair, p.measure)
		bars = append(bars, bar{stack: mainPair.own, colour: blue, value: single, note: " on one node"})
	}
	return bars
}

// figures adds up the panel's situations.
func (p panel) figures(market goBenchmark, pair marketPair, m measure) (rivalSum, ownSum float64) {
	for _, x := range matches(market, pair) {
		if p.situation == "" || p.situation == x.situation {
			rival, own := x.figures(m)
			rivalSum += rival
			ownSum += own
		}
	}
	return rivalSum, ownSum
}

// remark returns the words that limit what the panel shows, if there are any.
func (p panel) remark(market goBenchmark) string {
	v := match{mainPair, market, p.situation}.judge(p.measure)
	if p.measure.pooling == totalOfRounds && v != oneRound {
		return ""
	}
	return v.remark()
}

const panelWidth, panelHeight, panelsPerRow, barHeight = 440, 130, 2, 28

func chart(market goBenchmark) string {
	width := panelWidth * panelsPerRow
	height := panelHeight*len(panels)/panelsPerRow + barHeight // the last row has a third bar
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
	w.printf(`<text x="%d" y="%d" text-anchor="end" font-size="12" fill="#59636e">`, width-12, height-10)
	w.printf("Leasecache %s</text>\n", html.EscapeString(market.origin.String()))
	return w.String() + "</svg>\n"
}

func (p panel) draw(w *writer, market goBenchmark) {
	const barsBegin, longestBar = 92, 150
	hint := "shorter is better"
	if p.measure.better == moreIsBetter {
		hint = "longer is better"
	}
	w.printf(`<text y="30" font-size="15" font-weight="bold">%s</text>`+"\n", html.EscapeString(p.title))
	w.printf(`<text y="48" font-size="13" fill="#59636e">%s</text>`+"\n", hint+p.remark(market))
	bars := p.bars(market)
	largest := 1.0
	for _, b := range bars {
		largest = max(largest, b.value)
	}
	for i, b := range bars {
		length := int(math.Ceil(longestBar * b.value / largest))
		baseline := 76 + barHeight*i
		w.printf(`<text y="%d">%s</text>`, baseline, b.stack)
		w.printf(`<rect x="%d" y="%d" width="%d" height="22" fill="%s"/>`, barsBegin, baseline-16, length, b.colour)
		w.printf(`<text x="%d" y="%d">`, barsBegin+length+6, baseline)
		w.printf(`<tspan font-weight="bold">%s</tspan>%s</text>`+"\n", p.measure.format(b.value), b.note)
	}
}

// chartText has the figures of the chart for readers who cannot see it.
func chartText(market goBenchmark) string {
	lines := []string{"Leasecache " + market.origin.String() + "."}
	for _, p := range panels {
		var values []string
		for _, b := range p.bars(market) {
			values = append(values, b.stack+" "+p.measure.format(b.value)+b.note)
		}
		lines = append(lines, p.title+p.remark(market)+": "+strings.Join(values, ", ")+".")
	}
	return strings.Join(lines, "\n")
}
