package pgxcache

import (
	"cmp"
	"context"
	"database/sql/driver"
	"encoding/binary"
	"io"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client/internal/relay"
)

// backend implements connector.Backend. The connector gets each value as the bytes that the server has sent, so that pgx can decode
// a hit into any type.
type backend struct {
	ownStatements
	last *sentRows // of the program's current query; nil if that was not sent
}

func newBackend(conn *pgx.Conn) *backend { return &backend{ownStatements: ownStatements{conn}} }

func (b *backend) Send(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	return b.send(ctx, text, relay.Arguments(args))
}

// send reads the first row, because pgx reports most errors only then.
func (b *backend) send(ctx context.Context, sql string, args []any) (driver.Rows, error) {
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

// sentRows are pgx's rows as driver.Rows.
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

func (r *sentRows) Columns() []string {
	names := make([]string, len(r.fields))
	for i, field := range r.fields {
		names[i] = field.Name
	}
	return names
}

// ColumnTypeDatabaseTypeName returns all of a field but its name, so that the connector stores that with a result.
func (r *sentRows) ColumnTypeDatabaseTypeName(i int) string {
	field, order := &r.fields[i], binary.BigEndian
	packed := order.AppendUint32(make([]byte, 0, packedFieldSize), field.TableOID)
	packed = order.AppendUint16(packed, field.TableAttributeNumber)
	packed = order.AppendUint32(packed, field.DataTypeOID)
	packed = order.AppendUint16(packed, uint16(field.DataTypeSize))
	packed = order.AppendUint32(packed, uint32(field.TypeModifier))
	return string(order.AppendUint16(packed, uint16(field.Format)))
}

const packedFieldSize = 18

// unpackField restores the description of a field from what ColumnTypeDatabaseTypeName has returned.
func unpackField(name, typeName string) pgconn.FieldDescription {
	var packed [packedFieldSize]byte
	copy(packed[:], typeName)
	order := binary.BigEndian
	return pgconn.FieldDescription{
		Name:                 name,
		TableOID:             order.Uint32(packed[0:]),
		TableAttributeNumber: order.Uint16(packed[4:]),
		DataTypeOID:          order.Uint32(packed[6:]),
		DataTypeSize:         int16(order.Uint16(packed[10:])),
		TypeModifier:         int32(order.Uint32(packed[12:])),
		Format:               int16(order.Uint16(packed[16:])),
	}
}
