package main

import (
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// streamTable is a table that is printed in parts. Its columns never become narrower.
type streamTable struct {
	*table
	begun bool
}

func newStreamTable(heads ...string) *streamTable { return &streamTable{table: newTable(heads...)} }

// flush prints the rows since the last call; the first ones with the headings.
func (t *streamTable) flush(w io.Writer) error {
	if len(t.rows) == 0 {
		return nil
	}
	var b strings.Builder
	_ = t.write(&b, "") // a Builder has no errors
	text := b.String()
	if t.begun {
		_, text, _ = strings.Cut(text, "\n")
	}
	// From now on the headings are not printed, and keep the widest cells.
	for _, row := range t.rows {
		for i, cell := range row {
			if utf8.RuneCountInString(cell) > utf8.RuneCountInString(t.head[i]) {
				t.head[i] = cell
			}
		}
	}
	t.rows, t.begun = nil, true
	_, err := io.WriteString(w, text)
	return err
}

// quoteOdd quotes a text that could control a terminal.
func quoteOdd(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}
