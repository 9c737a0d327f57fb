package columns

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/client"
)

// maxLists limits the memory for one type. MySQL names a column after its expression, which may contain the id.
const maxLists = 1000

// Fields returns the field for each column. It leaves different counts to the error of Scan.
func (l *Layout) Fields(row *sql.Rows) ([]Field, error) {
	if len(l.fields) < 2 {
		return l.fields, nil
	}
	columns, err := row.Columns()
	if err != nil || len(columns) != len(l.fields) {
		return l.fields, err
	}
	key := make([]byte, 0, 512)
	for _, column := range columns {
		key = append(key, column...)
		key = append(key, 0)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if fields, ok := l.assigned[string(key)]; ok {
		return fields, nil
	}
	fields, err := assign(columns, l.fields)
	if err != nil {
		return nil, fmt.Errorf("%w: RowTo cannot tell which field of %v takes which of the columns %s: %w",
			client.ErrInvalid, l.of, strings.Join(columns, ", "), err)
	}
	if len(l.assigned) < maxLists {
		l.assigned[string(key)] = fields
	}
	return fields, nil
}

var (
	errSwapped = errors.New("they have the names of fields in another order; select them in the order of the fields, or give each field a db tag")
	errUnnamed = errors.New("a db tag is out of place, and several columns name no field; give each an AS with its field's tag or name")
)

// assign chooses the field for each column, by the rules that the comment of sqlfence.RowTo states.
func assign(columns []string, fields []Field) ([]Field, error) {
	byTag := func(f Field, c int) bool { return f.tag == columns[c] }
	byTagInAnyCase := func(f Field, c int) bool { return strings.EqualFold(f.tag, columns[c]) }
	byName := func(f Field, c int) bool {
		return f.tag == "" && slices.IndexFunc(columns, f.hasName) == c && !slices.ContainsFunc(columns[c+1:], f.hasName)
	}
	if isInOrder(columns, fields) {
		if swaps(match(fields, byName)) {
			return nil, errSwapped
		}
		return fields, nil
	}
	named := match(fields, byTag, byTagInAnyCase, byName)
	ordered := make([]Field, len(fields))
	unnamed := 0
	for f, c := range named {
		if c < 0 {
			unnamed++
			for c = 0; slices.Contains(named, c); c++ { // the column that is left
			}
		}
		ordered[c] = fields[f]
	}
	if unnamed > 1 {
		return nil, errUnnamed
	}
	return ordered, nil
}

// swaps reports whether some fields name each other's columns. One name in another place says nothing: in a join, the column name
// may be meant for the field AuthorName.
func swaps(columnOf []int) bool {
	for first, c := range columnOf {
		if c == first {
			continue
		}
		for c >= 0 && c != first {
			c = columnOf[c]
		}
		if c == first {
			return true
		}
	}
	return false
}

// hasName ignores case and underscores, so that AuthorID has the name author_id.
func (f Field) hasName(column string) bool {
	return strings.EqualFold(strings.ReplaceAll(f.name, "_", ""), strings.ReplaceAll(column, "_", ""))
}

// match applies one rule after the other, and gives each field the first free column that fits, or else -1.
func match(fields []Field, rules ...func(f Field, column int) bool) (columnOf []int) {
	columnOf = slices.Repeat([]int{-1}, len(fields))
	for _, fits := range rules {
		for f, field := range fields {
			for c := 0; c < len(fields) && columnOf[f] < 0; c++ {
				if fits(field, c) && !slices.Contains(columnOf, c) {
					columnOf[f] = c
				}
			}
		}
	}
	return columnOf
}

// isInOrder reports whether each tag that names a column names the one at its own place. A join may have several of one name.
func isInOrder(columns []string, fields []Field) bool {
	for i, f := range fields {
		isNamed := func(column string) bool { return strings.EqualFold(column, f.tag) }
		fits := f.tag == columns[i] || isNamed(columns[i]) && !slices.Contains(columns, f.tag)
		if !fits && slices.ContainsFunc(columns, isNamed) {
			return false
		}
	}
	return true
}
