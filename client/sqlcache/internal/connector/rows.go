package connector

import (
	"bytes"
	"database/sql/driver"
	"reflect"
)

// Rows is the result of a query. A front end passes its driver's rows to the connector in this form,
// and converts what the connector returns back into the rows that its programs expect.
type Rows interface {
	// Columns describes the columns. The caller must not modify the result.
	Columns() []Column
	// Next stores the next row in values, or returns io.EOF after the last row.
	Next(values []driver.Value) error
	Close() error
}

// Column describes a column of a result. It is stored in the cache together with the rows.
type Column struct {
	Name string
	// Meta is the front end's own description of the column, which the connector does not interpret.
	Meta string
	// SQL is only set by the front end for database/sql.
	SQL SQLColumnType
}

// SQLColumnType holds the optional details that a driver reports for a sql.ColumnType.
type SQLColumnType struct {
	ScanType                             reflect.Type // nil is stored like the empty interface
	Length, Precision, Scale             int64
	Nullable                             bool
	HasLength, HasPrecision, HasNullable bool
}

// loadedRows are the rows that a cache miss has read from the database.
type loadedRows struct {
	columns []Column
	next    func() ([]driver.Value, error)
	close   func() error
}

func (r *loadedRows) Columns() []Column { return r.columns }
func (r *loadedRows) Close() error      { return r.close() }

func (r *loadedRows) Next(values []driver.Value) error {
	row, err := r.next()
	copy(values, row)
	return err
}

// rowCopier implements track.Source. It copies each row, because drivers reuse their buffers.
type rowCopier struct {
	Rows
	width int // the number of columns
}

func (c rowCopier) Read() (row []driver.Value, size int, err error) {
	row = make([]driver.Value, c.width)
	err = c.Next(row)
	for i, value := range row {
		switch value := value.(type) {
		case string:
			size += len(value)
		case []byte:
			row[i], size = bytes.Clone(value), size+len(value)
		}
	}
	return row, size + 16*len(row), err
}
