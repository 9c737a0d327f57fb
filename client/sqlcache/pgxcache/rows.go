package pgxcache

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// pgx adds methods to its interface Rows in minor releases. The types here embed it, so that they compile with all of those.

// source implements track.Source.
type source struct{ rows pgx.Rows }

func (s source) Read() (row [][]byte, size int, _ error) {
	const overhead = 32 // of a value
	if !s.rows.Next() {
		return nil, 0, io.EOF // Close returns an error
	}
	row = slices.Clone(s.rows.RawValues())
	for i, value := range row {
		row[i], size = bytes.Clone(value), size+len(value)+overhead
	}
	return row, size, nil
}

func (s source) Close() error {
	s.rows.Close()
	return s.rows.Err()
}

// rows decode what was read ahead from the embedded rows. Like those, they close themselves at their end, and after an error.
type rows struct {
	pgx.Rows
	load    *track.Load
	tracked *track.Rows[[][]byte]
	fields  []pgconn.FieldDescription
	types   *pgtype.Map // of the connection, which the rows hold until they are closed

	row [][]byte // nil unless Next has returned true
	err error
}

var errNoRow = errors.New("leasecache: the rows are closed, or Next was not called")

func (r *rows) Err() error                                   { return r.err }
func (r *rows) FieldDescriptions() []pgconn.FieldDescription { return r.fields }
func (r *rows) RawValues() [][]byte                          { return r.row }
func (r *rows) Close()                                       { r.row, r.err = nil, cmp.Or(r.err, r.tracked.Close()) }

func (r *rows) Next() bool {
	var err error
	if r.row, err = r.tracked.Next(); err != nil {
		r.Close()
	}
	return err == nil
}

func (r *rows) Scan(into ...any) error {
	if len(into) == 1 {
		if scanner, ok := into[0].(pgx.RowScanner); ok {
			return r.closeAfter(scanner.ScanRow(r))
		}
	}
	return r.closeAfter(pgx.ScanRow(r.types, r.fields, r.row, into...))
}

func (r *rows) Values() (values []any, err error) {
	if len(r.row) != len(r.fields) {
		return nil, errNoRow
	}
	values = make([]any, len(r.row))
	for i, field := range r.fields {
		if values[i], err = r.decode(field, r.row[i]); err != nil {
			return nil, r.closeAfter(err)
		}
	}
	return values, nil
}

func (r *rows) decode(field pgconn.FieldDescription, raw []byte) (any, error) {
	typ, known := r.types.TypeForOID(field.DataTypeOID)
	switch {
	case raw == nil:
		return nil, nil
	case known:
		return typ.Codec.DecodeValue(r.types, field.DataTypeOID, field.Format, raw)
	case field.Format == pgx.TextFormatCode:
		return string(raw), nil
	}
	return raw, nil
}

// closeAfter closes the rows if err is not nil, and returns it.
func (r *rows) closeAfter(err error) error {
	if err != nil {
		r.err = cmp.Or(r.err, err)
		r.load.Refuse(err) // the loader may go on with a default
		r.Close()
	}
	return err
}

type firstRow struct{ rows pgx.Rows }

func (r firstRow) Scan(into ...any) error {
	defer r.rows.Close()
	if slices.ContainsFunc(into, func(v any) bool { _, is := v.(*pgtype.DriverBytes); return is }) {
		return errors.New("cannot scan into *pgtype.DriverBytes from QueryRow") // they are void when the rows are closed
	}
	if !r.rows.Next() {
		return cmp.Or(r.rows.Err(), pgx.ErrNoRows)
	}
	err := r.rows.Scan(into...)
	r.rows.Close()
	return cmp.Or(err, r.rows.Err())
}

// failedRows are for callers that ignore the error of Query, as pgx allows.
type failedRows struct {
	pgx.Rows // nil
	err      error
}

func (r failedRows) Err() error                                 { return r.err }
func (r failedRows) Scan(...any) error                          { return r.err }
func (r failedRows) Values() ([]any, error)                     { return nil, r.err }
func (failedRows) Close()                                       {}
func (failedRows) Next() bool                                   { return false }
func (failedRows) RawValues() [][]byte                          { return nil }
func (failedRows) CommandTag() pgconn.CommandTag                { return pgconn.CommandTag{} }
func (failedRows) FieldDescriptions() []pgconn.FieldDescription { return nil }
func (failedRows) Conn() *pgx.Conn                              { return nil }
func (failedRows) TypeMap() *pgtype.Map                         { return nil }
