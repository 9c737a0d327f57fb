package report

import (
	"html"
	"math"
	"strings"
)

// chartFile is the README's chart, beside the results.
const chartFile = "headline.svg"

// panel shows one measure.
type panel struct {
	title      string
	market     goBenchmark
	situation  string // empty for the total of all situations
	measure    measure
	pairs      []marketPair
	amongReads bool // each figure is followed by the number of all reads
}

func (r results) panels() []panel {
	three, both := []marketPair{mainPair}, []marketPair{oneNodePair, mainPair}
	return []panel{
		{"Timely replies a second, at capacity", r.steady, "capacity", timelyRate, both, false},
		{"Cache servers' CPU per request, at capacity", r.steady, "capacity", cacheTime, both, false},
		{"Stale values served, in bursts, deploys and faults", r.market, "", oldReads, three, true},
		{"Failed requests after a flush", r.market, "a flush", failures, three, false},
	}
}

// bar is the figure of one stack.
type bar struct {
	stack, colour string
	value         float64
	note          string // follows the figure
}

func (p panel) bars() (all []bar) {
	const grey, blue = "#a8b0b8", "#0969da"
	for _, pair := range p.pairs {
		rival, own := bar{stack: pair.rival(p.market), colour: grey}, bar{stack: "Leasecache, " + strings.TrimSuffix(pair.title, ": "), colour: blue}
		rival.value, own.value = p.figures(pair, p.measure)
		if p.amongReads {
			rivalReads, ownReads := p.figures(pair, allReads)
			rival.note, own.note = " in "+thousands(rivalReads)+" reads", " in "+thousands(ownReads)+" reads"
		}
		all = append(all, rival, own)
	}
	return all
}

// figures adds up the panel's situations.
func (p panel) figures(pair marketPair, m measure) (rivalSum, ownSum float64) {
	for _, x := range matches(p.market, pair) {
		if p.situation == "" || p.situation == x.situation {
			rival, own := x.figures(m)
			rivalSum += rival
			ownSum += own
		}
	}
	return rivalSum, ownSum
}

// remark returns the words that limit what the panel shows, if there are any.
func (p panel) remark() string {
	v := match{mainPair, p.market, p.situation}.judge(p.measure)
	if p.measure.pooling == totalOfRounds && v != oneRound {
		return ""
	}
	return v.remark()
}

const panelWidth, panelHeight, panelsPerRow, barHeight = 470, 130, 2, 28

func (r results) chart() string {
	const firstRow = panelHeight + 2*barHeight // it has four bars
	width, height := panelWidth*panelsPerRow, firstRow+panelHeight+barHeight/2
	var w writer
	w.printf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"`, width, height)
	w.WriteString(` font-family="sans-serif" font-size="14" fill="#1f2328">` + "\n")
	w.WriteString(`<rect width="100%" height="100%" rx="6" fill="#fff"/>` + "\n")
	for i, p := range r.panels() {
		column, row := i%panelsPerRow, i/panelsPerRow
		w.printf(`<g transform="translate(%d %d)">`+"\n", 18+column*panelWidth, row*firstRow)
		p.draw(&w)
		w.WriteString("</g>\n")
	}
	w.printf(`<text x="%d" y="%d" text-anchor="end" font-size="12" fill="#59636e">`, width-12, height-10)
	w.printf("%s</text>\n", html.EscapeString(r.chartOrigin()))
	return w.String() + "</svg>\n"
}

// chartOrigin names that of the upper panels first, if the lower ones have another.
func (r results) chartOrigin() string {
	return "Leasecache " + strings.Join(appendNew([]string{r.steady.origin.String()}, r.market.origin.String()), "; the last two: ")
}

func (p panel) draw(w *writer) {
	const barsBegin, longestBar = 185, 115
	hint := "shorter is better"
	if p.measure.better == moreIsBetter {
		hint = "longer is better"
	}
	w.printf(`<text y="30" font-size="15" font-weight="bold">%s</text>`+"\n", html.EscapeString(p.title))
	w.printf(`<text y="48" font-size="13" fill="#59636e">%s</text>`+"\n", hint+p.remark())
	bars := p.bars()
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
func (r results) chartText() string {
	lines := []string{r.chartOrigin() + "."}
	for _, p := range r.panels() {
		var values []string
		for _, b := range p.bars() {
			values = append(values, b.stack+": "+p.measure.format(b.value)+b.note)
		}
		lines = append(lines, p.title+p.remark()+": "+strings.Join(values, "; ")+".")
	}
	return strings.Join(lines, "\n")
}
