package sqldriver

import (
	"database/sql"
	"database/sql/driver"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/internal/pgxprivate"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// A driver may scan a column into the program's variable itself, and pgx does so for slices, maps and structs. The connector has
// only copies of the values, so it turns them back into what the server has sent, and gives that to the type map of the connection.

// driverScans reports whether the driver's rows are a driver.RowsColumnScanner.
func (c *conn) driverScans() bool {
	scansColumns := c.pool.scansColumns.Load()
	return scansColumns != nil && *scansColumns
}

// canScan implements connector.Traits.CanScan.
func (c *conn) canScan(columns []connector.Column) bool {
	isUnknown := func(column connector.Column) bool { return c.types.oidOf(column.Meta) == 0 }
	return !c.driverScans() || c.types != nil && !slices.ContainsFunc(columns, isUnknown)
}

// withScanner returns rows that scan copied values as the driver would. canScan must have accepted
// their columns.
func (c *conn) withScanner(rows describedRows, columns []connector.Column) driver.Rows {
	if !c.driverScans() {
		return rows
	}
	s := &scanningRows{rows, c.types, make([]uint32, len(columns)), make([]driver.Value, len(columns))}
	for i := range columns {
		s.oids[i] = c.types.oidOf(columns[i].Meta)
	}
	return s
}

// oidOf returns the OID for the name that pgx gives a column's type, or 0 if it cannot find that type.
func (m *typeMap) oidOf(name string) uint32 {
	if oid, known := m.OIDs[name]; known {
		return oid
	}
	oid, err := strconv.ParseUint(name, 10, 32) // of a type that pgx does not know
	if err != nil {
		defer func() { _ = recover() }() // of reflection, if there is no such type
		found := reflect.ValueOf(m.Codec).MethodByName("TypeForName").Call([]reflect.Value{reflect.ValueOf(strings.ToLower(name))})
		oid = found[0].Elem().FieldByName("OID").Uint()
	}
	m.OIDs[name] = uint32(oid)
	return uint32(oid)
}

type scanningRows struct {
	describedRows
	types *typeMap
	oids  []uint32
	row   []driver.Value
}

func (r *scanningRows) NextRow() error { return r.Next(r.row) }

// pgx turns an infinite date, timestamp or timestamptz into a string. The server has sent the largest or smallest integer of the type's size.
var (
	timeSizes  = map[uint32]int{1082: 4, 1114: 8, 1184: 8} // by OID
	infinities = map[string]string{"infinity": "\x7f\xff\xff\xff\xff\xff\xff\xff", "-infinity": "\x80\x00\x00\x00\x00\x00\x00\x00"}
)

func (r *scanningRows) ScanColumn(ctx driver.ScanContext, i int, into any) error {
	const text, binary, bytea = 0, 1, 17
	oid, codec := r.oids[i], r.types.Codec
	if own, wrapped, ok := unwrapScanner(into, oid); ok {
		codec, into = own, wrapped
	}
	if target := reflect.ValueOf(into); !target.IsValid() || target.Kind() == reflect.Pointer && target.IsNil() || isPlain(target.Type()) {
		return sql.ConvertAssign(ctx, into, r.row[i])
	}
	switch value := r.row[i].(type) {
	case nil:
		return codec.Scan(oid, text, nil, into)
	case string:
		if size, sent := timeSizes[oid], infinities[value]; size > 0 && sent != "" {
			return codec.Scan(oid, binary, []byte(sent[:size]), into)
		}
		return codec.Scan(oid, text, append([]byte{}, value...), into)
	case []byte:
		if oid != bytea {
			return codec.Scan(oid, text, value, into)
		}
	}
	sent, err := codec.Encode(oid, binary, r.row[i], []byte{})
	if err != nil {
		return err
	}
	return codec.Scan(oid, binary, sent, into)
}

// unwrapScanner returns the type map and the destination in a result of pgtype.Map.SQLScanner, if that map knows the column's type.
func unwrapScanner(scanner any, oid uint32) (_ codec, into any, ok bool) {
	if _, isScanner := scanner.(sql.Scanner); !isScanner {
		return nil, nil, false
	}
	types, into, ok := pgxprivate.UnwrapScanner(scanner)
	if !ok {
		return nil, nil, false
	}
	known := reflect.ValueOf(types).MethodByName("TypeForOID").Call([]reflect.Value{reflect.ValueOf(oid)})[1].Bool()
	return types.(codec), into, known
}

// isPlain reports whether pgx leaves a destination of this type to package sql.
func isPlain(t reflect.Type) bool {
	const maxPointers = 8
	for range maxPointers {
		if t.Implements(reflect.TypeFor[sql.Scanner]()) {
			return true
		}
		if t.Implements(reflect.TypeFor[interface{ ScanBytes([]byte) error }]()) || t.Implements(reflect.TypeFor[interface{ ScanIndexType() any }]()) {
			return false
		}
		switch kind := t.Kind(); kind {
		case reflect.Pointer:
			t = t.Elem()
		case reflect.Slice:
			return t.Elem().Kind() == reflect.Uint8
		case reflect.Struct:
			return t.ConvertibleTo(reflect.TypeFor[time.Time]())
		default:
			return kind <= reflect.Float64 || kind == reflect.String || kind == reflect.Interface
		}
	}
	return false
}
