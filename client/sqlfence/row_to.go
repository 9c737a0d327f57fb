package sqlfence

import (
	"bytes"
	"database/sql"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// RowTo converts the current row, for [Query]. A field of a struct whose tag names a column, as in `db:"cents"`, gets that column.
// The other columns go to the other exported fields in their order, including the fields of embedded structs, and except those
// with the tag `db:"-"`. Any other type takes the only column, as do a time.Time and a sql.Scanner.
func RowTo[V any](row *sql.Rows) (V, error) {
	var value V
	fields := fieldsOf(reflect.ValueOf(&value).Elem(), "", nil)
	if slices.ContainsFunc(fields, func(f rowField) bool { return f.column != "" }) {
		columns, err := row.Columns()
		if err != nil {
			return value, err
		}
		fields = inOrderOf(columns, fields)
	}
	targets := make([]any, len(fields))
	for i, f := range fields {
		targets[i] = f.target
	}
	err := row.Scan(targets...)
	return value, err
}

// rowField is what takes one column.
type rowField struct {
	column string // from its tag; may be empty
	target any    // for Scan
}

// fieldsOf takes the structs around value, so that one which embeds a pointer to its own type comes to an end.
func fieldsOf(value reflect.Value, column string, outer []reflect.Type) (fields []rowField) {
	t := typeinfo.Pointee(value.Type())
	if !hasColumns(t) || slices.Contains(outer, t) {
		return []rowField{{column, targetOf(value)}}
	}
	if value.Kind() == reflect.Pointer {
		value.Set(reflect.New(t))
		value = value.Elem()
	}
	for field, content := range value.Fields() {
		column, _, _ := strings.Cut(field.Tag.Get("db"), ",")
		switch {
		case field.Tag.Get("db") == "-":
		case field.Anonymous && (field.IsExported() || hasColumns(field.Type)):
			fields = append(fields, fieldsOf(content, column, append(outer, t))...)
		case field.IsExported():
			fields = append(fields, rowField{column, targetOf(content)})
		}
	}
	return fields
}

// hasColumns reports whether a type is a struct whose fields take the columns.
func hasColumns(t reflect.Type) bool {
	isScanner := reflect.PointerTo(t).Implements(reflect.TypeFor[sql.Scanner]())
	return t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]() && !isScanner
}

// inOrderOf returns the field for each column. It leaves different counts to the error of Scan.
func inOrderOf(columns []string, fields []rowField) []rowField {
	if len(columns) != len(fields) || isInOrder(columns, fields) {
		return fields
	}
	ordered := make([]rowField, len(columns))
	placed := make([]bool, len(fields))
	equal := func(tag, column string) bool { return tag == column }
	anyColumn := func(string, string) bool { return true }
	for _, fits := range []func(tag, column string) bool{equal, strings.EqualFold, anyColumn} {
		for f, field := range fields {
			for c := 0; c < len(columns) && !placed[f]; c++ {
				if ordered[c].target == nil && fits(field.column, columns[c]) {
					ordered[c] = field
					placed[f] = true
				}
			}
		}
	}
	return ordered
}

// isInOrder reports whether each tag that names a column names the one at its own place. A join may have several of one name.
func isInOrder(columns []string, fields []rowField) bool {
	for i, f := range fields {
		isNamed := func(column string) bool { return strings.EqualFold(column, f.column) }
		fits := f.column == columns[i] || isNamed(columns[i]) && !slices.Contains(columns, f.column)
		if !fits && slices.ContainsFunc(columns, isNamed) {
			return false
		}
	}
	return true
}

// targetOf lets Scan copy the bytes for a sql.RawBytes, because the next row overwrites them.
func targetOf(value reflect.Value) any {
	switch target := value.Addr().Interface().(type) {
	case *sql.RawBytes:
		return (*[]byte)(target)
	case **sql.RawBytes:
		return rawBytes(func(b sql.Null[sql.RawBytes]) {
			if b.Valid {
				*target = &b.V
			}
		})
	case *sql.Null[sql.RawBytes]:
		return rawBytes(func(b sql.Null[sql.RawBytes]) { *target = b })
	default:
		return target
	}
}

// rawBytes is a sql.Scanner that passes on a copy of the bytes.
type rawBytes func(sql.Null[sql.RawBytes])

func (set rawBytes) Scan(source any) error {
	var b sql.Null[sql.RawBytes]
	err := b.Scan(source)
	b.V = bytes.Clone(b.V)
	set(b)
	return err
}
