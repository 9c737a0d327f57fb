package render

import (
	"io"
	"strings"
	"unicode/utf8"
)

// StreamTable is a table that is printed in parts. Its columns never become narrower.
type StreamTable struct {
	table *Table
	begun bool
}

// NewStreamTable returns a table whose headings have the form of those of NewTable.
func NewStreamTable(heads ...string) *StreamTable { return &StreamTable{table: NewTable(heads...)} }

// Add appends a row.
func (t *StreamTable) Add(cells ...any) { t.table.Add(cells...) }

// Flush prints the rows that were added since the last call. The first output includes the headings.
func (t *StreamTable) Flush(w io.Writer) error {
	if len(t.table.rows) == 0 {
		return nil
	}
	var b strings.Builder
	_ = t.table.Write(&b, "") // a Builder has no errors
	text := b.String()
	if t.begun {
		_, text, _ = strings.Cut(text, "\n")
	}
	// The headings are not printed again, so they can store the widest cell of each column.
	for _, row := range t.table.rows {
		for i, cell := range row {
			if utf8.RuneCountInString(cell) > utf8.RuneCountInString(t.table.head[i]) {
				t.table.head[i] = cell
			}
		}
	}
	t.table.rows, t.begun = nil, true
	_, err := io.WriteString(w, text)
	return err
}
