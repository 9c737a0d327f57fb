package columns

import (
	"database/sql"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// maxLists limits the memory and the warnings for one type. MySQL names a column after its expression, which may contain the id.
const maxLists = 1000

// Fields returns the field for each column. It leaves different counts to the error of Scan.
func (l *Layout) Fields(row *sql.Rows) ([]Field, error) {
	if !l.hasTags {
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
	fields, isAmbiguous := assign(columns, l.fields)
	if len(l.assigned) < maxLists {
		l.assigned[string(key)] = fields
		if isAmbiguous {
			l.warn(columns, fields)
		}
	}
	return fields, nil
}

func (l *Layout) warn(columns []string, fields []Field) {
	pairs := make([]string, len(columns))
	for i, column := range columns {
		pairs[i] = fmt.Sprintf("column %d (%s) to %s", i+1, column, fields[i].name)
	}
	slog.Warn("leasecache: RowTo may give a column to the wrong field, because a db tag is out of place, and not all columns name a field",
		"type", l.of.String(), "assignment", strings.Join(pairs, ", "),
		"cure", "give each column an AS with its field's tag, or else that field's name, and flush the cache if the assignment was wrong")
}

// assign has the rules that the comment of sqlfence.RowTo states.
func assign(columns []string, fields []Field) (ordered []Field, isAmbiguous bool) {
	if isInOrder(columns, fields) {
		return fields, false
	}
	byTag := func(f Field, c int) bool { return f.tag == columns[c] }
	byTagInAnyCase := func(f Field, c int) bool { return strings.EqualFold(f.tag, columns[c]) }
	byName := func(f Field, c int) bool {
		return f.tag == "" && slices.IndexFunc(columns, f.hasName) == c && !slices.ContainsFunc(columns[c+1:], f.hasName)
	}
	if named, isComplete := match(fields, byTag, byTagInAnyCase, byName); isComplete {
		return named, false
	}
	ordered, _ = match(fields, byTag, byTagInAnyCase, func(Field, int) bool { return true })
	return ordered, true
}

// hasName ignores case and underscores, so that AuthorID has the name author_id.
func (f Field) hasName(column string) bool {
	return strings.EqualFold(strings.ReplaceAll(f.name, "_", ""), strings.ReplaceAll(column, "_", ""))
}

// match applies one rule after the other, and gives each field the first free column that fits.
func match(fields []Field, rules ...func(f Field, column int) bool) (ordered []Field, isComplete bool) {
	ordered = make([]Field, len(fields))
	placed := make([]bool, len(fields))
	for _, fits := range rules {
		for f, field := range fields {
			for c := 0; c < len(ordered) && !placed[f]; c++ {
				if ordered[c].name == "" && fits(field, c) {
					ordered[c] = field
					placed[f] = true
				}
			}
		}
	}
	return ordered, !slices.Contains(placed, false)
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
