package difftest

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Line is one command line and its data block, if any. The texts are templates, see env.render.
//
// Recordings contain Line, Step and Reply: their fields keep their names.
type Line struct {
	Words   []string
	Sep     string // between the words; empty: one blank
	Lead    string // before the first word
	Trail   string // after the last word
	End     string // of the line; empty: \r\n
	HasData bool
	Data    string
	DataEnd string // after the data
}

func (l *Line) line() string { return l.Lead + strings.Join(l.Words, cmp.Or(l.Sep, " ")) + l.Trail }

func (l *Line) text() string {
	s := l.line() + cmp.Or(l.End, "\r\n")
	if l.HasData {
		s += l.Data + l.DataEnd
	}
	return s
}

// Step is what is sent before the replies are compared.
type Step struct {
	Lines []Line
	// Hungry means that the server may read what follows as data. Several barriers follow, and the
	// number of their replies is compared, too.
	Hungry bool
	// Stuck means that the server waits for more data than it will get. No barrier follows, and both
	// connections are closed.
	Stuck bool
	Cut   int           // send the step in two writes, the first of so many bytes; 0: in one
	Sleep time.Duration // wait before the step
}

func (s *Step) text() string {
	var b strings.Builder
	for i := range s.Lines {
		b.WriteString(s.Lines[i].text())
	}
	return b.String()
}

// words returns the words of the step's first line, as templates.
func (s *Step) words() []string {
	if len(s.Lines) == 0 {
		return nil
	}
	return strings.FieldsFunc(s.Lines[0].line(), func(r rune) bool { return r == ' ' })
}

// word returns the i-th of them; empty if there is none.
func (s *Step) word(i int) string {
	if words := s.words(); i < len(words) {
		return words[i]
	}
	return ""
}

// is reports whether the step's command is one of these.
func (s *Step) is(commands string) bool {
	return slices.Contains(strings.Fields(commands), s.word(0))
}

// has reports whether a word after the key begins with flag.
func (s *Step) has(flag string) bool {
	words := s.words()
	return slices.ContainsFunc(words[min(2, len(words)):], func(w string) bool { return strings.HasPrefix(w, flag) })
}

// keys returns the keys that a step names: the numbers of usual ones, and the templates of others.
func (s *Step) keys() (out []string) {
	for _, w := range strings.FieldsFunc(s.text(), func(r rune) bool { return r <= ' ' }) {
		if k, ok := keyNumber(w); ok {
			out = append(out, string(k))
		} else if strings.HasPrefix(w, "${p}") || strings.HasPrefix(w, "${q") || strings.HasPrefix(w, "${bp}") {
			out = append(out, w)
		}
	}
	return out
}

// keyNumber returns the number of the key that a word names, in plain or in base64.
func keyNumber(w string) (byte, bool) {
	if len(w) == 5 && (strings.HasPrefix(w, "${k") || strings.HasPrefix(w, "${b")) && w[4] == '}' {
		return w[3], true
	}
	return 0, false
}

// meet reports whether two lists of keys have one in common.
func meet(a, b []string) bool {
	return slices.ContainsFunc(a, func(k string) bool { return slices.Contains(b, k) })
}

// lines makes a step of command lines.
func lines(text ...string) Step {
	var s Step
	for _, t := range text {
		s.Lines = append(s.Lines, Line{Words: strings.Split(t, " ")})
	}
	return s
}

// data makes a step of a command line with a data block.
func data(line, block string) Step {
	return Step{Lines: []Line{{Words: strings.Split(line, " "), HasData: true, Data: block, DataEnd: "\r\n"}}}
}
