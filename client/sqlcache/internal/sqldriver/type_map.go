package sqldriver

import (
	"fmt"
	"reflect"
	"time"
)

// This package must not import pgx, so it calls the public methods of a pgtype.Map by reflection.

// typeMap is the pgtype.Map of a connection.
type typeMap struct {
	Codec codec
	OIDs  map[string]uint32 // by the names that columns have had
}

type codec interface {
	Scan(oid uint32, format int16, from []byte, into any) error
	Encode(oid uint32, format int16, value any, to []byte) ([]byte, error)
}

// zones describes how the connection decodes times, which ScanLocation changes. It is empty for pgx's defaults, and without a map.
func (m *typeMap) zones() (text string) {
	if m == nil {
		return ""
	}
	const binary, timestamp, timestamptz = 1, 1114, 1184
	for _, oid := range []uint32{timestamp, timestamptz} {
		usual := map[uint32]*time.Location{timestamp: time.UTC, timestamptz: time.Local}[oid]
		for _, month := range []time.Month{time.January, time.July} { // zones may differ only in summer
			sample := time.Date(2026, month, 1, 0, 0, 0, 0, time.UTC)
			sent, errEncode := m.Codec.Encode(oid, binary, sample, []byte{})
			var got time.Time
			errScan := m.Codec.Scan(oid, binary, sent, &got)
			if errEncode != nil || errScan != nil || !got.Equal(sample) || got.Location() != usual {
				text += fmt.Sprintf(" %d %s %s", oid, got.Location(), got.Format(time.RFC3339))
			}
		}
	}
	return text
}

// typeMapOf returns the map of types of a stdlib.Conn, or nil if it has none.
func typeMapOf(conn reflect.Value) *typeMap {
	defer func() { _ = recover() }()                                    // of reflection, if pgx has other methods
	exported := reflect.NewAt(conn.Type(), conn.Addr().UnsafePointer()) // a tracer may have it in a private field
	found := exported.MethodByName("Conn").Call(nil)[0].MethodByName("TypeMap").Call(nil)[0]
	return &typeMap{found.Interface().(codec), make(map[string]uint32)}
}
