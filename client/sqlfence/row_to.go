package sqlfence

import (
	"database/sql"
	"reflect"
	"time"
)

// RowTo converts the current row, for [Query]. The columns go to the exported fields of a struct in their order, including the
// fields of embedded structs, and except those with the tag `db:"-"`. Any other type takes the only column, as do a time.Time and
// a sql.Scanner.
func RowTo[V any](row *sql.Rows) (V, error) {
	var value V
	err := row.Scan(scanTargets(reflect.ValueOf(&value).Elem())...)
	return value, err
}

func scanTargets(value reflect.Value) (targets []any) {
	if !hasColumns(value.Type()) {
		return []any{value.Addr().Interface()}
	}
	for field, content := range value.Fields() {
		switch {
		case field.Tag.Get("db") == "-":
		case field.Anonymous && hasColumns(field.Type):
			targets = append(targets, scanTargets(content)...)
		case field.IsExported():
			targets = append(targets, content.Addr().Interface())
		}
	}
	return targets
}

// hasColumns reports whether a type is a struct whose fields take the columns.
func hasColumns(t reflect.Type) bool {
	isScanner := reflect.PointerTo(t).Implements(reflect.TypeFor[sql.Scanner]())
	return t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]() && !isScanner
}
