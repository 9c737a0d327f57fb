package report

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"strings"
)

// plot has a line for each series over named places. Its other axis is logarithmic.
type plot struct {
	title, x string
	places   []string
	names    []string
	values   [][]float64 // of a series, by place
}

// along plots the processor time of a case, with a line for each server.
func (w *writer) along(r *Run, c, x, file string, place func(float64) string) {
	p := &plot{title: "Processor time for each key in µs, by " + c, x: x}
	places := axis(r, c)
	if len(places) < 2 {
		return
	}
	for _, x := range places {
		p.places = append(p.places, place(x))
	}
	for _, s := range r.Servers {
		var line []float64
		for _, x := range places {
			line = append(line, r.find(c, x, s.Name).Median(CPU))
		}
		p.names, p.values = append(p.names, s.Name), append(p.values, line)
	}
	image, err := p.svg()
	if err != nil {
		w.err = fmt.Errorf("plot %s: %w", file, err)
	}
	file = Dir + "/" + file + "-cpu.svg"
	w.files[file] = image
	w.printf("![%s](%s)\n\n", p.title, file)
}

// Colours of a plot, for readers in a light and in a dark scheme: paper, text, axis,
// grid, and then the series. The first series are far apart for colour-blind readers.
var (
	light = []string{"#ffffff", "#1a2230", "#4b5768", "#e3e7ed", "#0b62c4", "#c2410c", "#a16207", "#15803d", "#7e22ce"}
	dark  = []string{"#11161d", "#e8edf4", "#a9b5c4", "#2a333f", "#6cb2ff", "#ff9466", "#e8c35a", "#5fd68a", "#cf9bff"}
)

// shapes mark the points of the series, so that colour alone distinguishes none: circle, square, diamond, cross.
var shapes = []string{"m-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0z", "m-4-4h8v8h-8z", "m0-6l6 6-6 6-6-6z", "m-4-4l8 8m0-8l-8 8"}

const style = "rect{fill:var(--c0)}text{font:13px sans-serif;fill:var(--c1)}path{stroke:currentColor;stroke-width:2;fill:none}"

// svg draws the plot.
func (p *plot) svg() ([]byte, error) {
	low, high := math.Inf(1), math.Inf(-1) // the axis is from 2^low to 2^high
	for _, line := range p.values {
		for _, v := range line {
			if l := math.Log2(v); finite(l) {
				low, high = min(low, math.Floor(l)), max(high, math.Ceil(l))
			}
		}
	}
	if low > high {
		return nil, fmt.Errorf("%s: nothing to draw", p.title)
	}
	high = max(high, low+1)
	const left, right, top, bottom = 60, 700, 80, 300
	x := func(place int) float64 { return left + (right-left)*(float64(place)+0.5)/float64(len(p.places)) }
	y := func(log float64) float64 { return bottom - (bottom-top)*(log-low)/(high-low) }

	var b bytes.Buffer
	text := func(x, y float64, anchor, s string) {
		fmt.Fprintf(&b, `<text x="%.0f" y="%.0f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(s))
	}
	path := func(colour int, d string) { fmt.Fprintf(&b, `<path style="color:var(--c%d)" d="%s"/>`+"\n", colour, d) }
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 720 360"><style>:root{%s}`+"\n", variables(light))
	fmt.Fprintf(&b, "@media(prefers-color-scheme:dark){:root{%s}}\n%s</style>\n", variables(dark), style)
	b.WriteString(`<rect width="720" height="360"/>` + "\n")
	text(20, 28, "start", p.title)
	for log := low; log <= high; log++ {
		path(3, fmt.Sprintf("M%d %.0fH%d", left, y(log), right))
		text(left-8, y(log)+4, "end", thousands(math.Exp2(log)))
	}
	path(2, fmt.Sprintf("M%d %dH%d", left, bottom, right))
	for i, place := range p.places {
		text(x(i), bottom+20, "middle", place)
	}
	text((left+right)/2, bottom+45, "middle", p.x)

	for i, line := range p.values {
		colour, shape := 4+i%(len(light)-4), shapes[i%len(shapes)]
		legend := 20 + float64(i*(right-20)/len(p.values))
		path(colour, fmt.Sprintf("M%.0f 54h30M%.0f 54%s", legend, legend+15, shape))
		text(legend+38, 58, "start", p.names[i])
		var d strings.Builder
		next := "M" // after a missing value, the line begins again
		for place, v := range line {
			l := math.Log2(v)
			if !finite(l) {
				next = "M"
				continue
			}
			fmt.Fprintf(&d, "%s%.1f %.1f%sM%.1f %.1f", next, x(place), y(l), shape, x(place), y(l))
			next = "L"
		}
		path(colour, d.String())
	}
	b.WriteString("</svg>\n")
	return b.Bytes(), nil
}

func finite(f float64) bool { return !math.IsNaN(f) && !math.IsInf(f, 0) }

// variables declares the colours of a scheme in CSS.
func variables(scheme []string) string {
	var b strings.Builder
	for i, colour := range scheme {
		fmt.Fprintf(&b, "--c%d:%s;", i, colour)
	}
	return b.String()
}
