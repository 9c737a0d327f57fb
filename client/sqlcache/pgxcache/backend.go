package pgxcache

import (
	"cmp"
	"context"
	"database/sql/driver"
	"io"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client/internal/relay"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// backend implements connector.Backend. The connector gets each value as the bytes that the server has sent, so that pgx can decode
// a hit into any type.
type backend struct {
	ownStatements
	last *sentRows // of the program's current query; nil if that was not sent
}

func newBackend(conn *pgx.Conn) *backend { return &backend{ownStatements: ownStatements{conn}} }

func (b *backend) Send(ctx context.Context, text string, args []driver.NamedValue) (connector.Rows, error) {
	return b.send(ctx, text, relay.Arguments(args))
}

// send reads the first row, because pgx reports most errors only then.
func (b *backend) send(ctx context.Context, sql string, args []any) (connector.Rows, error) {
	b.last = nil
	rows, err := b.conn.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	b.last = &sentRows{rows: rows, fields: slices.Clone(rows.FieldDescriptions())}
	b.last.isAhead = rows.Next()
	if rows.Err() != nil {
		return nil, rows.Err()
	}
	return b.last, nil
}

// sentRows are pgx's rows as connector.Rows.
type sentRows struct {
	rows    pgx.Rows
	fields  []pgconn.FieldDescription // pgx uses its own slice again for the next statement
	isAhead bool                      // nobody has got the current row yet
}

func (r *sentRows) advance() bool {
	if r.isAhead {
		r.isAhead = false
		return true
	}
	return r.rows.Next()
}

func (r *sentRows) Next(values []driver.Value) error {
	if !r.advance() {
		return cmp.Or(r.rows.Err(), io.EOF)
	}
	for i, raw := range r.rows.RawValues() {
		values[i] = raw
		if raw == nil {
			values[i] = nil
		}
	}
	return nil
}

func (r *sentRows) Close() error {
	r.isAhead = false
	r.rows.Close()
	return r.rows.Err()
}

func (r *sentRows) Columns() []connector.Column {
	columns := make([]connector.Column, len(r.fields))
	for i, field := range r.fields {
		columns[i] = columnOf(field)
	}
	return columns
}
