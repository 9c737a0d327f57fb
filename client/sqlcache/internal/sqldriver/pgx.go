package sqldriver

import (
	"database/sql/driver"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"time"
	"weak"

	"github.com/leasecache/leasecache/client/internal/drivers"
)

// pgx offers no way to ask for these things, and this package must not import it. If its private fields change, each answer errs on the safe side.

// hasResetHook reports whether pgx may give a stdlib.Conn to a function of the program before each use, which may set a tenant's
// search path there.
func hasResetHook(conn reflect.Value) bool {
	if conn.Kind() != reflect.Struct || conn.FieldByName("resetSessionFunc").Kind() != reflect.Func {
		return true
	}
	own, found := reflect.PointerTo(conn.Type()).MethodByName("ResetSession")
	if !found {
		return true
	}
	for field, hook := range conn.Fields() {
		if hook.Kind() != reflect.Func || hook.IsNil() || field.Name == "close" || field.Name == "shouldPing" {
			continue
		}
		if folderOf(hook) != folderOf(own.Func) {
			return true
		}
	}
	return false
}

// hasPingHook reports whether a stdlib.Conn has a function that decides when to ping.
func hasPingHook(conn reflect.Value) bool {
	if conn.Kind() != reflect.Struct {
		return false
	}
	hook := conn.FieldByName("shouldPing")
	return hook.Kind() == reflect.Func && !hook.IsNil()
}

// folderOf returns where the source of a function was. Its name would not do, because that changes with inlining.
func folderOf(f reflect.Value) string {
	file, _ := runtime.FuncForPC(f.Pointer()).FileLine(f.Pointer())
	return path.Dir(file)
}

// takesFromPool reports whether a connector is from stdlib.GetPoolConnector. An idle connection would then be missing in the program's pool.
func takesFromPool(c driver.Connector) (pooled bool) {
	drivers.Walk(c, func(layer reflect.Value) bool {
		if layer.Kind() == reflect.Struct {
			for field, value := range layer.Fields() {
				pooled = pooled || field.Type.String() == "*pgxpool.Pool" && !value.IsNil()
			}
		}
		return true
	})
	return pooled
}

// physical identifies the *pgx.Conn below a connection, or is zero.
func (l *layers) physical() (id weak.Pointer[byte]) {
	if l.driver.Kind() == reflect.Struct {
		for field, value := range l.driver.Fields() {
			if field.Type.String() == "*pgx.Conn" {
				return weak.Make((*byte)(value.UnsafePointer()))
			}
		}
	}
	return id
}

// unprepared returns the argument with which pgx sends a new text in one round trip, or nil. lib/pq does that anyway.
func (l *layers) unprepared() []driver.NamedValue {
	if l.types == nil || l.unknown != nil {
		return nil
	}
	defer func() { _ = recover() }() // of reflection, if pgx has other fields
	const execMode = 4               // the lower ones describe a statement first
	configured := l.driver.FieldByName("connConfig").FieldByName("DefaultQueryExecMode")
	mode := reflect.ValueOf(execMode).Convert(configured.Type()).Interface()
	if configured.Int() >= execMode || fmt.Sprint(mode) != "exec" {
		return nil
	}
	return []driver.NamedValue{{Ordinal: 1, Value: mode}}
}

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
