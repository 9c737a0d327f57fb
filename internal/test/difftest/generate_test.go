package difftest

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Generate returns the steps of a round. The same seed and round give the same steps.
func Generate(seed uint64, round int) []Step {
	s := newGenerator(seed, uint64(round))
	s.large, s.delayed = s.oneIn(8), s.oneIn(4)
	var out []Step
	for range 40 + s.IntN(40) {
		out = append(out, s.steps()...)
	}
	return out
}

// shortTTL is the TTL, in seconds, that ends during a timed round's sleep. A clock that ticks in seconds can end it a second early or
// late. So with 1, a value could expire on one server at any step.
const shortTTL = 3

// GenerateTimed returns the steps of a round in which time passes. It has no flushes, which would disturb other
// rounds beside it.
func GenerateTimed(seed uint64, round int) []Step {
	s := newGenerator(seed, uint64(round)+1<<32)
	s.timed = true
	var out []Step
	for range 3 {
		for range 12 {
			out = append(out, s.steps()...)
		}
		out = append(out, Step{Lines: []Line{{Words: []string{"mn"}}}, Sleep: shortTTL*time.Second + 1200*time.Millisecond})
	}
	return out
}

// steps returns one step, or two that belong together.
func (s *generator) steps() []Step {
	switch n := s.IntN(100); {
	case n < 8:
		return s.conditional()
	case n < 16:
		return []Step{s.pipeline()}
	}
	step := s.dress(s.line())
	for step.Stuck && !s.oneIn(8) { // these take long
		step = s.dress(s.line())
	}
	if s.oneIn(25) && len(step.text()) < 1500 {
		step.Cut = 1 + s.IntN(len(step.text()))
	}
	return []Step{step}
}

// line returns one command.
func (s *generator) line() Line {
	switch n := s.IntN(100); {
	case n < 22:
		return s.classicStore()
	case n < 34:
		return s.classicGet()
	case n < 46:
		return s.classicOther()
	case n < 60:
		return s.metaGet()
	case n < 74:
		return s.metaSet()
	case n < 81:
		return s.metaDelete()
	case n < 89:
		return s.metaArithmetic()
	case n < 91:
		return s.metaDebug()
	case n < 96:
		return s.admin()
	}
	return s.odd()
}

// pipeline returns a step of several commands. None of them may leave the server waiting for data.
func (s *generator) pipeline() Step {
	var step Step
	for range 2 + s.IntN(6) {
		l := s.line()
		if hungry, stuck := waits(&l); hungry || stuck || alone.MatchString(l.text()) || len(l.text())-len(l.Data) > 2000 {
			continue
		}
		if arithmetic.MatchString(l.text()) && len(step.Lines) > 0 {
			// After a read in the same pipeline, memcached stores the new number in another place than it
			// reads from, which shows in the value's length.
			continue
		}
		step.Lines = append(step.Lines, l)
	}
	if len(step.Lines) == 0 {
		return s.pipeline()
	}
	return step
}

var arithmetic = regexp.MustCompile(`^ *(incr|decr|ma) `)

// Thin removes most of the steps that show an expected difference by themselves, so that the servers hold the same
// values for longer.
func Thin(steps []Step, expected []Difference, seed uint64, round int) []Step {
	s := newGenerator(seed, uint64(round)+2<<32)
	return slices.DeleteFunc(steps, func(step Step) bool {
		for i := range step.Lines {
			line := Step{Lines: step.Lines[i : i+1]}
			shows := slices.ContainsFunc(expected, func(d Difference) bool { return d.Shows != nil && d.Shows(&line) })
			// Without a reply, the difference would go unnoticed.
			hidden := strings.Contains(line.text(), "noreply") || meta(&line) && line.has("q")
			if shows && (hidden || !s.oneIn(30)) {
				return true
			}
		}
		return false
	})
}

// alone matches lines that are not sent in a pipeline: when a connection closes, earlier replies may be lost, and
// memcached loses some after an error in the middle of a get.
var alone = regexp.MustCompile(`HTTP|^ *(quit|watch|lru_crawler|HEAD|GET|POST|PUT)\b|^ *g.*(x\*(245|400)|z{1000})`)

// conditional reads a version, and uses it or a neighbour of it in the next step.
func (s *generator) conditional() []Step {
	k := strconv.Itoa(s.IntN(4))
	look := lines(s.of("gets ${k"+k+"}", "mg ${k"+k+"} c", "mg ${k"+k+"} s c v", "mg ${k"+k+"} c N100"))
	if s.oneIn(5) {
		look = data("ms ${k"+k+"} 1 c", "7")
	}
	version := "${c" + k + s.of("", "", "", "+1", "-1") + "}"
	var use Line
	switch s.IntN(5) {
	case 0:
		value, n := s.value()
		use = Line{HasData: true, Data: value, DataEnd: "\r\n"}
		use.Words = append([]string{"cas", "${k" + k + "}", "5", "0", strconv.Itoa(n), version}, s.sometimes(10, "noreply")...)
	case 1, 2:
		use = Line{Words: []string{"ms", "${k" + k + "}", "2", "C" + version}, HasData: true, Data: "42", DataEnd: "\r\n"}
		use.Words = append(use.Words, s.sometimes(3, "I")...)
		use.Words = append(use.Words, s.sometimes(3, "T"+s.exptime())...)
		use.Words = append(use.Words, s.sometimes(2, "c")...)
		use.Words = append(use.Words, s.sometimes(5, "M"+s.of("E", "A", "P", "R", "S"))...)
		use.Words = append(use.Words, s.sometimes(6, "E"+s.chosen())...)
	case 3:
		use = Line{Words: append([]string{"md", "${k" + k + "}", "C" + version}, s.sometimes(2, "I", "T100")...)}
		use.Words = append(use.Words, s.sometimes(4, "x")...)
	case 4:
		use = Line{Words: append([]string{"ma", "${k" + k + "}", "C" + version, "v", "c"}, s.sometimes(5, "E"+s.chosen())...)}
	}
	return []Step{look, {Lines: []Line{use}}}
}

func (s *generator) sometimes(n int, words ...string) []string {
	if s.oneIn(n) {
		return words
	}
	return nil
}

// chosen is a version that a client chooses. The versions of both servers lie between the small and the large ones, so
// comparisons have the same result on both.
func (s *generator) chosen() string {
	return s.of("1", "1", "2", "3", "9223372036854775808", "9223372036854775809", "18446744073709551615", "18446744073709551614")
}

// dress makes a step of a line, sometimes with unusual blanks and ends.
func (s *generator) dress(l Line) Step {
	switch s.IntN(60) {
	case 0:
		l.End = "\n"
	case 1:
		l.Sep = "  "
	case 2:
		l.Trail = s.of(" ", "  ", "   ")
	case 3:
		l.Lead = s.of(" ", "  ")
	case 4:
		if s.oneIn(4) {
			l.Sep = s.of("\t", " \t")
		}
	case 5:
		if s.oneIn(4) {
			l.End = "\r\r\n"
		}
	}
	hungry, stuck := waits(&l)
	return Step{Lines: []Line{l}, Hungry: hungry, Stuck: stuck}
}

// waits reports whether the server may read a few more bytes as data after a line (hungry), or waits for more data
// than it will get (stuck).
func waits(l *Line) (hungry, stuck bool) {
	step := Step{Lines: []Line{*l}}
	if !step.is(stores + " ms") {
		return false, false
	}
	if movedLength(&step) {
		return true, false
	}
	length := step.word(4)
	if step.is("ms") {
		length = step.word(2)
	}
	have := len((&env{}).render(l.Data)) + len(l.DataEnd)
	want, _ := strconv.Atoi(strings.TrimLeft(length, "+ \t")) // without a number, the server reads no data
	if want+2 == have && strings.HasSuffix(l.DataEnd, "\n") {
		return false, false
	}
	stuck = want+2 > have+meal*4-20
	return !stuck, stuck
}
