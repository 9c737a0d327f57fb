package connector

import (
	"bytes"
	"database/sql/driver"
	"io"
	"reflect"
)

// column is all that a driver says of one.
type column struct {
	name, typeName                       string
	scanType                             reflect.Type
	length, precision, scale             int64
	nullable                             bool
	hasLength, hasPrecision, hasNullable bool
}

// columns implements the optional interfaces of driver.Rows.
type columns []column

func columnsOf(r driver.Rows) columns {
	names := r.Columns()
	all := make(columns, len(names))
	for i, name := range names {
		c := &all[i]
		c.name, c.scanType = name, reflect.TypeFor[any]()
		if r, ok := r.(driver.RowsColumnTypeScanType); ok {
			c.scanType = r.ColumnTypeScanType(i)
		}
		if r, ok := r.(driver.RowsColumnTypeDatabaseTypeName); ok {
			c.typeName = r.ColumnTypeDatabaseTypeName(i)
		}
		if r, ok := r.(driver.RowsColumnTypeLength); ok {
			c.length, c.hasLength = r.ColumnTypeLength(i)
		}
		if r, ok := r.(driver.RowsColumnTypePrecisionScale); ok {
			c.precision, c.scale, c.hasPrecision = r.ColumnTypePrecisionScale(i)
		}
		if r, ok := r.(driver.RowsColumnTypeNullable); ok {
			c.nullable, c.hasNullable = r.ColumnTypeNullable(i)
		}
	}
	return all
}

func (all columns) Columns() []string {
	names := make([]string, len(all))
	for i := range all {
		names[i] = all[i].name
	}
	return names
}

func (all columns) ColumnTypeScanType(i int) reflect.Type   { return all[i].scanType }
func (all columns) ColumnTypeDatabaseTypeName(i int) string { return all[i].typeName }
func (all columns) ColumnTypeLength(i int) (int64, bool)    { return all[i].length, all[i].hasLength }
func (all columns) ColumnTypeNullable(i int) (_, known bool) {
	return all[i].nullable, all[i].hasNullable
}

func (all columns) ColumnTypePrecisionScale(i int) (precision, scale int64, known bool) {
	return all[i].precision, all[i].scale, all[i].hasPrecision
}

// singleSet is for rows without a further result.
type singleSet struct{}

func (singleSet) HasNextResultSet() bool { return false }
func (singleSet) NextResultSet() error   { return io.EOF }

// Rows are those of a driver, with the optional interfaces that describe their columns.
type Rows interface {
	driver.RowsNextResultSet
	driver.RowsColumnTypeScanType
	driver.RowsColumnTypeDatabaseTypeName
	driver.RowsColumnTypeLength
	driver.RowsColumnTypeNullable
	driver.RowsColumnTypePrecisionScale
}

// rows are the result of a load.
type rows struct {
	columns
	singleSet
	next  func() ([]driver.Value, error)
	close func() error
}

func (r *rows) Close() error { return r.close() }

func (r *rows) Next(values []driver.Value) error {
	row, err := r.next()
	copy(values, row)
	return err
}

// source implements track.Source.
type source struct {
	driver.Rows
	columns int
}

func (s source) Read() (row []driver.Value, size int, err error) {
	row = make([]driver.Value, s.columns)
	err = s.Next(row)
	for i, value := range row {
		switch value := value.(type) {
		case string:
			size += len(value)
		case []byte:
			row[i], size = bytes.Clone(value), size+len(value) // the driver uses its buffer again
		}
	}
	return row, size + 16*len(row), err
}
