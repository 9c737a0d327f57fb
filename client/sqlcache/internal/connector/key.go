package connector

import (
	"crypto/sha256"
	"database/sql/driver"
	"encoding"
	"encoding/base64"
	"hash"
	"math"
	"reflect"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// driverVersions has the format of the values, and the versions of the drivers in this program, because each may return other types.
var driverVersions = sync.OnceValue(func() string {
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

// keyScope is what a key has of a connection.
type keyScope struct{ layers, session, settings string }

// keyStart is the state of a key's hash before the arguments, which most of the hashed bytes precede.
type keyStart struct {
	keyScope
	state []byte
}

// keyHasher is the memory for making a key.
type keyHasher struct {
	hash.Hash
	writer
	sum [sha256.Size]byte
}

var keyHashers = sync.Pool{New: func() any { return &keyHasher{Hash: sha256.New()} }}

// keyOf returns the cache key of a statement with its arguments. It returns false if an argument cannot be spelled exactly. No marker
// has such a key, because the name of a kind has no dot.
func keyOf(s *statement, scope keyScope, args []driver.NamedValue) (key string, ok bool) {
	h := keyHashers.Get().(*keyHasher)
	defer keyHashers.Put(h)
	h.start(s, scope)
	h.writer = writer{bytes: h.bytes[:0]}
	for _, arg := range args {
		h.failed = h.failed || arg.Name != ""
		h.argument(reflect.ValueOf(arg.Value), 0)
	}
	h.Write(h.bytes)
	h.bytes = append(append(append(h.bytes[:0], sqldeps.Prefix...), s.kind.Name...), ':')
	h.bytes = base64.RawURLEncoding.AppendEncode(h.bytes, h.Sum(h.sum[:0]))
	return string(h.bytes), !h.failed
}

func (h *keyHasher) start(s *statement, scope keyScope) {
	if last := s.keyStart.Load(); last != nil && last.keyScope == scope && h.Hash.(encoding.BinaryUnmarshaler).UnmarshalBinary(last.state) == nil {
		return
	}
	h.bytes = append(h.bytes[:0], s.digest[:]...)
	h.text(driverVersions())
	h.text(scope.layers)
	h.text(scope.session + scope.settings)
	h.Reset()
	h.Write(h.bytes)
	if state, err := h.Hash.(encoding.BinaryMarshaler).MarshalBinary(); err == nil {
		s.keyStart.Store(&keyStart{scope, state})
	}
}

// argument writes a type and a value. lib/pq gets only the types of driver.Value, but pgx takes any.
func (w *writer) argument(v reflect.Value, depth int) {
	const maxDepth = 8
	w.failed = w.failed || depth == maxDepth
	if w.failed || !v.IsValid() {
		w.text("")
		return
	}
	w.text(v.Type().String())
	w.text(v.Type().PkgPath())
	kind := v.Kind()
	isNil := (kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Slice) && v.IsNil()
	w.flag(isNil)
	if isNil {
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
		w.argument(reflect.ValueOf(value), depth+1)
		if kind == reflect.Struct || kind == reflect.Pointer || kind == reflect.Map {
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
