package render

import (
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// Screen collects the lines of top and doctor. It sends control sequences only to a terminal, and never
// those that came from a server.
type Screen struct {
	w             io.Writer
	terminal      bool
	width, height int
	lines         []string
}

// Style is the control sequence that begins a line.
type Style string

// The styles of a line.
const (
	Plain  Style = ""
	Bold   Style = "\x1b[1m"
	Red    Style = "\x1b[1;31m"
	Yellow Style = "\x1b[1;33m"
)

// proseWidth is the length of lines in a pipe, and their limit on a terminal.
const proseWidth = 120

// NewScreen returns an empty screen with the current size of the terminal, if w is one.
func NewScreen(w io.Writer) *Screen {
	if f, ok := w.(*os.File); ok && os.Getenv("TERM") != "dumb" {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 && height > 1 {
			return &Screen{w: w, terminal: true, width: width, height: height}
		}
	}
	return &Screen{w: w, width: proseWidth}
}

// IsTerminal reports whether the screen is a terminal that Redraw can use.
func (s *Screen) IsTerminal() bool { return s.terminal }

// Line adds a line. Control characters become question marks.
func (s *Screen) Line(st Style, text string) {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return '?'
		}
		return r
	}, text)
	if s.terminal && st != Plain && os.Getenv("NO_COLOR") == "" {
		text = string(st) + text + "\x1b[m"
	}
	s.lines = append(s.lines, text)
}

// Paragraph wraps text to the right of a label.
func (s *Screen) Paragraph(st Style, label, text string) {
	line := label
	for i, word := range strings.Fields(strings.ReplaceAll(text, " %", "\x00%")) { // a number keeps its percent sign
		word = strings.ReplaceAll(word, "\x00%", " %")
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line+word) >= min(s.width, proseWidth):
			s.Line(st, line)
			line = strings.Repeat(" ", len(label)) + word
		default:
			line += " " + word
		}
	}
	s.Line(st, line)
}

// Table adds a blank line and the table, if that has rows.
func (s *Screen) Table(t *Table) {
	if len(t.rows) == 0 {
		return
	}
	var b strings.Builder
	_ = t.Write(&b, "") // a Builder does not fail
	s.Line(Plain, "")
	st := Bold
	for line := range strings.Lines(b.String()) {
		s.Line(st, strings.TrimSuffix(line, "\n"))
		st = Plain
	}
}

// Print writes all lines.
func (s *Screen) Print() error {
	_, err := io.WriteString(s.w, strings.Join(s.lines, "\n")+"\n")
	return err
}

// Redraw replaces what the terminal shows, and cuts what does not fit. It leaves no mode changed,
// so the program may end at any time.
func (s *Screen) Redraw() error {
	const home, clearLine, clearBelow, noWrap, wrap = "\x1b[H", "\x1b[K", "\x1b[J", "\x1b[?7l", "\x1b[?7h"
	lines := s.lines[:min(len(s.lines), s.height-1)]
	_, err := io.WriteString(s.w, home+noWrap+clearLine+strings.Join(lines, "\n"+clearLine)+"\n"+clearBelow+wrap)
	return err
}

// IsTerminal reports whether stream is a terminal, which can show colours and progress and ask questions.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}
