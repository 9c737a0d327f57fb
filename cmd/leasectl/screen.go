package main

import (
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// screen collects the lines of top and doctor. Only a terminal gets control sequences, and none
// that came from a server.
type screen struct {
	w             io.Writer
	terminal      bool
	width, height int
	lines         []string
}

// style is the control sequence that begins a line.
type style string

const (
	plainStyle  style = ""
	boldStyle   style = "\x1b[1m"
	redStyle    style = "\x1b[1;31m"
	yellowStyle style = "\x1b[1;33m"
)

// proseWidth is the length of lines in a pipe, and their limit on a terminal.
const proseWidth = 120

func newScreen(w io.Writer) *screen {
	if f, ok := w.(*os.File); ok && os.Getenv("TERM") != "dumb" {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 && height > 1 {
			return &screen{w: w, terminal: true, width: width, height: height}
		}
	}
	return &screen{w: w, width: proseWidth}
}

func (s *screen) line(st style, text string) {
	text = strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return '?'
		}
		return r
	}, text)
	if s.terminal && st != plainStyle && os.Getenv("NO_COLOR") == "" {
		text = string(st) + text + "\x1b[m"
	}
	s.lines = append(s.lines, text)
}

// paragraph wraps text to the right of a label.
func (s *screen) paragraph(st style, label, text string) {
	line := label
	for i, word := range strings.Fields(strings.ReplaceAll(text, " %", "\x00%")) { // a number keeps its percent sign
		word = strings.ReplaceAll(word, "\x00%", " %")
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line+word) >= min(s.width, proseWidth):
			s.line(st, line)
			line = strings.Repeat(" ", len(label)) + word
		default:
			line += " " + word
		}
	}
	s.line(st, line)
}

// table adds a blank line and the table, if that has rows.
func (s *screen) table(t *table) {
	if len(t.rows) == 0 {
		return
	}
	var b strings.Builder
	_ = t.write(&b, "") // a Builder does not fail
	s.line(plainStyle, "")
	st := boldStyle
	for line := range strings.Lines(b.String()) {
		s.line(st, strings.TrimSuffix(line, "\n"))
		st = plainStyle
	}
}

func (s *screen) print() error {
	_, err := io.WriteString(s.w, strings.Join(s.lines, "\n")+"\n")
	return err
}

// redraw replaces what the terminal shows, and cuts what does not fit. It leaves no mode changed,
// so the program may end at any time.
func (s *screen) redraw() error {
	const home, clearLine, clearBelow, noWrap, wrap = "\x1b[H", "\x1b[K", "\x1b[J", "\x1b[?7l", "\x1b[?7h"
	lines := s.lines[:min(len(s.lines), s.height-1)]
	_, err := io.WriteString(s.w, home+noWrap+clearLine+strings.Join(lines, "\n"+clearLine)+"\n"+clearBelow+wrap)
	return err
}
