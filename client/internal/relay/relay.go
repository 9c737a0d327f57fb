// Package relay is for a driver of database/sql that passes its statements on to the real one.
package relay

import (
	"database/sql"
	"database/sql/driver"
	"io"
	"reflect"
)

// Arguments returns those of a call of a driver as the program has given them.
func Arguments(list []driver.NamedValue) []any {
	args := make([]any, len(list))
	for i, arg := range list {
		args[i] = arg.Value
		if arg.Name != "" {
			args[i] = sql.Named(arg.Name, arg.Value)
		}
	}
	return args
}

// Rows are those of the real driver, with the types of their columns.
type Rows struct {
	rows  *sql.Rows
	types []*sql.ColumnType
}

// NewRows wraps the result of a query. After an error, the rows are closed.
func NewRows(rows *sql.Rows, err error) (*Rows, error) {
	if err != nil {
		return nil, err
	}
	types, err := rows.ColumnTypes()
	if err != nil {
		_ = rows.Close()
		return nil, err
	}
	return &Rows{rows: rows, types: types}, nil
}

func (r *Rows) Columns() []string {
	names := make([]string, len(r.types))
	for i, t := range r.types {
		names[i] = t.Name()
	}
	return names
}

func (r *Rows) Next(to []driver.Value) error {
	if !r.rows.Next() {
		if err := r.rows.Err(); err != nil {
			return err
		}
		return io.EOF
	}
	values, fields := make([]any, len(to)), make([]any, len(to))
	for i := range values {
		fields[i] = &values[i]
	}
	if err := r.rows.Scan(fields...); err != nil {
		return err
	}
	for i, v := range values {
		to[i] = v
	}
	return nil
}

func (r *Rows) Close() error { return r.rows.Close() }

func (r *Rows) ColumnTypeScanType(i int) reflect.Type { return r.types[i].ScanType() }

func (r *Rows) ColumnTypeDatabaseTypeName(i int) string { return r.types[i].DatabaseTypeName() }

func (r *Rows) ColumnTypeLength(i int) (int64, bool) { return r.types[i].Length() }

func (r *Rows) ColumnTypeNullable(i int) (nullable, ok bool) { return r.types[i].Nullable() }

func (r *Rows) ColumnTypePrecisionScale(i int) (precision, scale int64, ok bool) {
	return r.types[i].DecimalSize()
}
