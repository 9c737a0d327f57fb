package connector

import (
	"crypto/sha256"
	"database/sql/driver"
	"encoding/base64"
	"math"
	"reflect"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// drivers has the format of the values, and the versions of the drivers in this program, because each may return other types.
var drivers = sync.OnceValue(func() string {
	text := "format 1"
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == "github.com/lib/pq" || strings.HasPrefix(m.Path, "github.com/jackc/pgx") {
				text += " " + m.Version
			}
		}
	}
	return text
})

// keyOf returns false if an argument cannot be spelled exactly. No marker has such a key, because the name of a kind has no dot.
func keyOf(s *statement, layers, session string, args []driver.NamedValue) (key string, ok bool) {
	w := writer{bytes: append(make([]byte, 0, 512), s.digest[:]...)}
	w.text(drivers())
	w.text(layers)
	w.text(session)
	for _, arg := range args {
		w.failed = w.failed || arg.Name != ""
		w.argument(reflect.ValueOf(arg.Value), 0)
	}
	sum := sha256.Sum256(w.bytes)
	return sqldeps.Prefix + s.kind.Name + ":" + base64.RawURLEncoding.EncodeToString(sum[:]), !w.failed
}

// argument writes a type and a value. lib/pq gets only the types of driver.Value, but pgx takes any.
func (w *writer) argument(v reflect.Value, depth int) {
	const maxDepth = 8
	if w.failed = w.failed || depth == maxDepth; w.failed || !v.IsValid() {
		w.text("")
		return
	}
	w.text(v.Type().String())
	w.text(v.Type().PkgPath())
	kind := v.Kind()
	isNil := (kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Slice) && v.IsNil()
	if w.flag(isNil); isNil {
		return
	}
	switch arg := v.Interface().(type) {
	case time.Time:
		w.text(arg.Format("2006-01-02 15:04:05.999999999 -07:00:00 MST"))
		return
	case driver.Valuer:
		if kind == reflect.Interface {
			break
		}
		value, err := arg.Value()
		w.failed = err != nil
		if w.argument(reflect.ValueOf(value), depth+1); kind == reflect.Struct || kind == reflect.Pointer || kind == reflect.Map {
			return
		}
	}
	switch {
	case kind == reflect.Bool:
		w.flag(v.Bool())
	case v.CanInt():
		w.number(v.Int())
	case v.CanUint():
		w.number(int64(v.Uint()))
	case v.CanFloat():
		w.number(int64(math.Float64bits(v.Float())))
	case kind == reflect.String:
		w.text(v.String())
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		w.text(string(v.Bytes()))
	case kind == reflect.Slice, kind == reflect.Array:
		w.number(int64(v.Len()))
		for i := range v.Len() {
			w.argument(v.Index(i), depth+1)
		}
	case kind == reflect.Pointer, kind == reflect.Interface:
		w.argument(v.Elem(), depth+1)
	default:
		w.failed = true
	}
}
