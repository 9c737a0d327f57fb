package sqldriver

import (
	"context"
	"database/sql/driver"
	"io"
	"reflect"

	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// query runs a query through the connector, and converts its result into the rows that package sql
// would have got from the driver.
func (c *conn) query(ctx context.Context, call connector.Call) (driver.Rows, error) {
	result, err := c.rules.Query(ctx, call)
	if err != nil {
		return nil, err
	}
	switch result := result.(type) {
	case sentRows:
		return result.Rows, nil
	case *connector.WatchedRows:
		watched := &watchedRows{copiedRows{result, result.Columns()}, result}
		if result.IsReadAhead() {
			return c.withScanner(watched, watched.columns), nil
		}
		if scanner, ok := watched.unread().(driver.RowsColumnScanner); ok {
			return streamingRows{watched, scanner}, nil
		}
		return watched, nil
	}
	copied := &copiedRows{result, result.Columns()}
	return c.withScanner(copied, copied.columns), nil
}

// sentRows are the driver's own rows as connector.Rows.
type sentRows struct{ driver.Rows }

// asSent converts the result of a driver's query.
func asSent(rows driver.Rows, err error) (connector.Rows, error) {
	if err != nil {
		return nil, err
	}
	return sentRows{rows}, nil
}

// Columns collects all that the driver reports. The name of a column's type becomes its Meta.
func (r sentRows) Columns() []connector.Column {
	names := r.Rows.Columns()
	all := make([]connector.Column, len(names))
	for i, name := range names {
		c := &all[i]
		c.Name, c.SQL.ScanType = name, reflect.TypeFor[any]()
		if r, ok := r.Rows.(driver.RowsColumnTypeScanType); ok {
			c.SQL.ScanType = r.ColumnTypeScanType(i)
		}
		if r, ok := r.Rows.(driver.RowsColumnTypeDatabaseTypeName); ok {
			c.Meta = r.ColumnTypeDatabaseTypeName(i)
		}
		if r, ok := r.Rows.(driver.RowsColumnTypeLength); ok {
			c.SQL.Length, c.SQL.HasLength = r.ColumnTypeLength(i)
		}
		if r, ok := r.Rows.(driver.RowsColumnTypePrecisionScale); ok {
			c.SQL.Precision, c.SQL.Scale, c.SQL.HasPrecision = r.ColumnTypePrecisionScale(i)
		}
		if r, ok := r.Rows.(driver.RowsColumnTypeNullable); ok {
			c.SQL.Nullable, c.SQL.HasNullable = r.ColumnTypeNullable(i)
		}
	}
	return all
}

// describedRows is driver.Rows with all optional interfaces that describe columns and result sets.
type describedRows interface {
	driver.RowsNextResultSet
	driver.RowsColumnTypeScanType
	driver.RowsColumnTypeDatabaseTypeName
	driver.RowsColumnTypeLength
	driver.RowsColumnTypeNullable
	driver.RowsColumnTypePrecisionScale
}

// copiedRows implements describedRows for a hit, or for the rows that a miss has loaded.
type copiedRows struct {
	connector.Rows
	columns []connector.Column
}

func (r *copiedRows) Columns() []string {
	names := make([]string, len(r.columns))
	for i := range r.columns {
		names[i] = r.columns[i].Name
	}
	return names
}

func (r *copiedRows) HasNextResultSet() bool                  { return false }
func (r *copiedRows) NextResultSet() error                    { return io.EOF }
func (r *copiedRows) ColumnTypeScanType(i int) reflect.Type   { return r.columns[i].SQL.ScanType }
func (r *copiedRows) ColumnTypeDatabaseTypeName(i int) string { return r.columns[i].Meta }

func (r *copiedRows) ColumnTypeLength(i int) (length int64, ok bool) {
	return r.columns[i].SQL.Length, r.columns[i].SQL.HasLength
}

func (r *copiedRows) ColumnTypeNullable(i int) (nullable, ok bool) {
	return r.columns[i].SQL.Nullable, r.columns[i].SQL.HasNullable
}

func (r *copiedRows) ColumnTypePrecisionScale(i int) (precision, scale int64, ok bool) {
	t := &r.columns[i].SQL
	return t.Precision, t.Scale, t.HasPrecision
}

// watchedRows implements describedRows for a statement with effects, which may have several result sets.
type watchedRows struct {
	copiedRows
	watched *connector.WatchedRows
}

// unread returns the driver's rows, or nil if the statement is already complete.
func (r *watchedRows) unread() driver.Rows {
	sent, _ := r.watched.Unread().(sentRows)
	return sent.Rows
}

func (r *watchedRows) HasNextResultSet() bool {
	sets, ok := r.unread().(driver.RowsNextResultSet)
	return ok && sets.HasNextResultSet()
}

func (r *watchedRows) NextResultSet() error {
	sets, ok := r.unread().(driver.RowsNextResultSet)
	if !ok {
		return io.EOF
	}
	err := r.watched.NoteError(sets.NextResultSet())
	if err == nil {
		r.columns = sentRows{sets}.Columns()
	}
	return err
}

// streamingRows are watchedRows that were not read ahead, and whose columns the driver scans itself.
type streamingRows struct {
	*watchedRows
	scanner driver.RowsColumnScanner
}

func (r streamingRows) NextRow() error { return r.watched.NoteRow(r.scanner.NextRow()) }

func (r streamingRows) ScanColumn(ctx driver.ScanContext, i int, into any) error {
	return r.scanner.ScanColumn(ctx, i, into)
}
