package pgxcache

import (
	"bytes"
	"cmp"
	"io"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// source implements track.Source.
type source struct {
	rows   pgx.Rows
	fields []pgconn.FieldDescription
}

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

// Values implements track.Decoder. It may not use the connection's types, because the rows may be closed.
func (s source) Values(row [][]byte) (values []any) {
	types := defaultTypeMaps.Get().(*pgtype.Map)
	defer defaultTypeMaps.Put(types)
	for i, field := range s.fields {
		if value, err := decodeValue(types, field, row[i]); err == nil {
			values = append(values, value)
		}
	}
	return values
}

// loadedRows are the feed of a loader's statement. They hold its connection until they are closed.
type loadedRows struct {
	load    *track.Load
	tracked *track.Rows[[][]byte]
	sent    pgx.Rows
}

func (l *loadedRows) CommandTag() pgconn.CommandTag { return l.sent.CommandTag() }
func (l *loadedRows) Conn() *pgx.Conn               { return l.sent.Conn() }
func (l *loadedRows) TypeMap() *pgtype.Map          { return l.sent.TypeMap() }

func (l *loadedRows) next() ([][]byte, bool) {
	row, err := l.tracked.Next()
	return row, err == nil
}

func (l *loadedRows) close(scanErr error) error {
	if scanErr != nil {
		l.load.Refuse(scanErr) // the loader may go on with a default
	}
	return cmp.Or(scanErr, l.tracked.Close())
}
