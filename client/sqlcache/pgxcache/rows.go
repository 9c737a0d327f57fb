package pgxcache

import (
	"bytes"
	"cmp"
	"errors"
	"reflect"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// pgx adds methods to its interface Rows in minor releases. The types here embed it, so that they compile with all of those.

// feed has the values of a result, as the server has sent them.
type feed interface {
	next() (row [][]byte, ok bool)
	// close is called once, with the error of a scan or nil. It returns the error of the rows.
	close(scanErr error) error

	// These are the methods of pgx.Rows.
	CommandTag() pgconn.CommandTag
	Conn() *pgx.Conn
	TypeMap() *pgtype.Map
}

// rows decode a feed as pgx does, and with its errors. They close themselves at their end, and after an error.
type rows struct {
	pgx.Rows // nil
	feed     feed
	fields   []pgconn.FieldDescription
	types    *pgtype.Map // valid until the rows are closed

	row      [][]byte // nil unless Next has returned true
	plans    []scanPlan
	err      error
	isClosed bool
}

type scanPlan struct {
	pgtype.ScanPlan
	into reflect.Type
}

func (r *rows) Err() error                                   { return r.err }
func (r *rows) FieldDescriptions() []pgconn.FieldDescription { return r.fields }
func (r *rows) RawValues() [][]byte                          { return r.row }
func (r *rows) Conn() *pgx.Conn                              { return r.feed.Conn() }
func (r *rows) TypeMap() *pgtype.Map                         { return r.feed.TypeMap() }
func (r *rows) Close()                                       { r.closeWith(nil) }

func (r *rows) CommandTag() pgconn.CommandTag {
	if !r.isClosed {
		return pgconn.CommandTag{}
	}
	return r.feed.CommandTag()
}

func (r *rows) closeWith(scanErr error) {
	if r.isClosed {
		r.err = cmp.Or(r.err, scanErr)
		return
	}
	r.isClosed, r.row = true, nil
	r.err = r.feed.close(scanErr)
}

func (r *rows) Next() (ok bool) {
	if r.isClosed {
		return false
	}
	if r.row, ok = r.feed.next(); !ok {
		r.Close()
	}
	return ok
}

func (r *rows) Scan(into ...any) error {
	err := r.scan(into)
	if err != nil {
		r.closeWith(err)
	}
	return err
}

func (r *rows) scan(into []any) error {
	if len(into) == 1 && len(r.row) == len(r.fields) {
		if scanner, ok := into[0].(pgx.RowScanner); ok {
			return scanner.ScanRow(r)
		}
	}
	if len(r.row) != len(r.fields) || len(into) != len(r.fields) {
		return pgx.ScanRow(nil, r.fields, r.row, into...) // for its error
	}
	if r.plans == nil {
		r.plans = make([]scanPlan, len(r.fields))
	}
	for i, variable := range into {
		if variable == nil {
			continue
		}
		plan, field := &r.plans[i], &r.fields[i]
		if t := reflect.TypeOf(variable); plan.into != t {
			*plan = scanPlan{r.types.PlanScan(field.DataTypeOID, field.Format, variable), t}
		}
		if err := plan.Scan(r.row[i], variable); err != nil {
			return pgx.ScanArgError{ColumnIndex: i, FieldName: field.Name, Err: err}
		}
	}
	return nil
}

func (r *rows) Values() ([]any, error) {
	if r.isClosed {
		return nil, errors.New("rows is closed")
	}
	values, err := r.decodeRow()
	if err != nil {
		r.closeWith(err)
	}
	return values, err
}

func (r *rows) decodeRow() (values []any, err error) {
	if len(r.row) != len(r.fields) {
		return nil, pgx.ScanRow(nil, r.fields, r.row) // for its error
	}
	values = make([]any, len(r.row))
	for i, field := range r.fields {
		if values[i], err = decodeValue(r.types, field, r.row[i]); err != nil {
			return nil, err
		}
	}
	return values, nil
}

func decodeValue(types *pgtype.Map, field pgconn.FieldDescription, raw []byte) (any, error) {
	typ, known := types.TypeForOID(field.DataTypeOID)
	switch {
	case raw == nil:
		return nil, nil
	case known:
		return typ.Codec.DecodeValue(types, field.DataTypeOID, field.Format, raw)
	case field.Format == pgx.TextFormatCode:
		return string(raw), nil
	}
	return bytes.Clone(raw), nil
}

type firstRow struct{ rows pgx.Rows }

func (r firstRow) Scan(into ...any) error {
	defer r.rows.Close()
	if err := r.rows.Err(); err != nil {
		return err
	}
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
