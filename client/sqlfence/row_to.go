package sqlfence

import (
	"bytes"
	"database/sql"
	"reflect"

	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/client/sqlfence/internal/columns"
)

// RowTo converts the current row, for [Query]. The columns go to the exported fields of a struct, including those of embedded
// structs, and except those with the tag `db:"-"`. Any other type takes the only column, as do a time.Time and a sql.Scanner.
//
// The fields get the columns in their order, unless a tag such as `db:"cents"` names a column in another place. Then the names decide,
// and all columns but one must have a field's tag, or the name of a field without one. RowTo fails with client.ErrInvalid if they do
// not, and also if fields without tags would get each other's columns, as FirstName and LastName for "SELECT last_name, first_name".
//
// The panic of a Scanner becomes an error that wraps cache.ErrPanic.
func RowTo[V any](row *sql.Rows) (V, error) {
	var value V
	layout := columns.LayoutOf(reflect.TypeFor[V]())
	fields, err := layout.Fields(row)
	if err != nil {
		return value, err
	}
	whole := reflect.ValueOf(&value).Elem()
	layout.Allocate(whole)
	targets := make([]any, len(fields))
	for i, f := range fields {
		targets[i] = targetOf(f.In(whole), f.HasScanner)
	}
	err = row.Scan(targets...)
	return value, err
}

// targetOf lets Scan copy the bytes for a sql.RawBytes, because the next row overwrites them.
func targetOf(value reflect.Value, hasScanner bool) any {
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
		if hasScanner {
			return recovering{target}
		}
		return target
	}
}

// recovering turns the panic of a Scanner into an error. A panic leaves sql.Rows locked, and so loses its connection.
type recovering struct {
	target any // a sql.Scanner, or pointers that lead to one
}

func (r recovering) Scan(source any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = typed.Panicked(p)
		}
	}()
	if scanner, ok := r.target.(sql.Scanner); ok {
		return scanner.Scan(source)
	}
	if source == nil {
		return nil // the field stays nil
	}
	field := reflect.ValueOf(r.target).Elem()
	next := reflect.New(field.Type().Elem())
	field.Set(next)
	return recovering{next.Interface()}.Scan(source)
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
