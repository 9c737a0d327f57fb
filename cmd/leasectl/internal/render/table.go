package render

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Table aligns columns: text to the left, numbers to the right, two spaces between. The last column is not padded.
type Table struct {
	head  []string
	right []bool
	rows  [][]string
}

// NewTable returns a table with these headings. The suffix "#" marks a column of numbers.
func NewTable(heads ...string) *Table {
	t := &Table{}
	for _, h := range heads {
		name, number := strings.CutSuffix(h, "#")
		t.head = append(t.head, name)
		t.right = append(t.right, number)
	}
	return t
}

// Len returns the number of rows.
func (t *Table) Len() int { return len(t.rows) }

// Add appends a row. It formats each cell with fmt.Sprint.
func (t *Table) Add(cells ...any) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = fmt.Sprint(c)
	}
	t.rows = append(t.rows, row)
}

// Write prints the table, or the text in empty if the table has no rows.
func (t *Table) Write(w io.Writer, empty string) error {
	if len(t.rows) == 0 {
		_, err := fmt.Fprintln(w, empty)
		return err
	}
	return writeRows(w, append([][]string{t.head}, t.rows...), t.right)
}

// writeRows aligns the columns. right marks those that are aligned to the right.
func writeRows(w io.Writer, rows [][]string, right []bool) error {
	width := make([]int, len(right))
	for _, row := range rows {
		for i, c := range row {
			width[i] = max(width[i], len([]rune(c)))
		}
	}
	var b strings.Builder
	for _, row := range rows {
		var line strings.Builder
		for i, c := range row {
			pad := strings.Repeat(" ", width[i]-len([]rune(c)))
			if i > 0 {
				line.WriteString("  ")
			}
			if right[i] {
				line.WriteString(pad + c)
			} else {
				line.WriteString(c + pad)
			}
		}
		b.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// Facts prints pairs as lines of "name  value", with the values aligned. An empty name continues the previous line.
func Facts(w io.Writer, pairs ...string) error {
	return writeRows(w, slices.Collect(slices.Chunk(pairs, 2)), make([]bool, 2))
}
