package connector

import (
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"time"
)

// A cache key must determine what the driver sends for each argument. lib/pq gets only the types of
// driver.Value, but pgx takes any type, and chooses among the argument's methods by the type of the
// parameter, which is not known here. So the key contains the argument's value, and also the result of
// each method that pgx might call. The value alone would not be enough (Q23):
//
//  1. A program passes Status(1) for an enum column, and pgx sends its String, "review".
//  2. The next release reorders the constants, so that Status(1) is "published".
//  3. It asks for the published rows, and gets the cached rows that are in review.

var (
	errUnsupported = errors.New("has no value that can be put into a key")
	errPanicked    = errors.New("has a method that panics")
)

// checkedArgument writes an argument into the key, or returns why that is not possible. It recovers
// from a panic in the argument's methods, because the driver may never call the method that panics.
func (w *writer) checkedArgument(arg any) (err error) {
	defer func() {
		if recover() != nil {
			err = errPanicked
		}
	}()
	if w.argument(arg, 0); w.failed {
		return errUnsupported
	}
	return nil
}

// argument writes a value that the driver encodes as a whole: an argument, or the result of a method.
func (w *writer) argument(arg any, depth int) {
	if arg == nil {
		w.text("")
		return
	}
	v := reflect.ValueOf(arg)
	t := argumentTypeOf(v.Type())
	if needsJSON := w.typedValue(v, t, depth); needsJSON && !t.isValuer { // pgx prefers Value to JSON
		data, err := json.Marshal(arg)
		w.flag(err == nil)
		w.text(string(data))
	}
}

// typedValue writes the type of v, the results of its methods, and its content. It reports whether
// all of that leaves it open how v is encoded as JSON.
func (w *writer) typedValue(v reflect.Value, t *argumentType, depth int) (needsJSON bool) {
	const maxDepth = 8
	if w.failed = w.failed || depth >= maxDepth || t.isContainer; w.failed {
		return false
	}
	w.text(v.Type().String())
	w.text(v.Type().PkgPath())
	kind := v.Kind()
	isNil := (kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Slice) && v.IsNil()
	w.flag(isNil)
	if isNil {
		if t.isValuerIfNil {
			w.valuer(v, depth)
		}
		return t.needsJSON && kind == reflect.Slice
	}

	if t.isValuer {
		w.valuer(v, depth)
	}
	if t.isStringer {
		w.text(v.Interface().(fmt.Stringer).String())
	}
	for _, method := range t.pgxValuers {
		results := method.Call([]reflect.Value{v})
		succeeded := results[1].IsNil() // Int64Value of a decimal may fail, but then pgx sends nothing with it
		if w.flag(succeeded); succeeded {
			w.argument(results[0].Interface(), depth+1)
		}
	}
	if t.isValuer && isOpaque(kind) {
		return t.needsJSON
	}
	return w.content(v, depth) || t.needsJSON
}

// isOpaque reports whether a driver.Valuer of this kind is represented by its methods alone.
func isOpaque(kind reflect.Kind) bool {
	return kind == reflect.Struct || kind == reflect.Pointer || kind == reflect.Map
}

func (w *writer) valuer(v reflect.Value, depth int) {
	value, err := v.Interface().(driver.Valuer).Value()
	w.failed = w.failed || err != nil
	w.argument(value, depth+1)
}

// content writes what a value that is not nil contains. Its result is that of typedValue.
func (w *writer) content(v reflect.Value, depth int) (needsJSON bool) {
	switch kind := v.Kind(); {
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
		return argumentTypeOf(v.Type().Elem()).needsJSON
	case kind == reflect.Slice, kind == reflect.Array:
		w.number(int64(v.Len()))
		element := argumentTypeOf(v.Type().Elem())
		for i := range v.Len() {
			needsJSON = w.typedValue(v.Index(i), element, depth+1) || needsJSON
		}
	case kind == reflect.Pointer, kind == reflect.Interface:
		return w.typedValue(v.Elem(), argumentTypeOf(v.Elem().Type()), depth+1)
	case kind == reflect.Struct:
		w.knownStruct(v.Interface())
	default:
		w.failed = true
	}
	return needsJSON
}

// knownStruct writes one of the standard library's structs that pgx encodes, and fails for all others.
func (w *writer) knownStruct(arg any) {
	switch arg := arg.(type) {
	case time.Time:
		w.text(arg.Format("2006-01-02 15:04:05.999999999 -07:00:00 MST"))
	case netip.Addr, netip.AddrPort, netip.Prefix:
		w.text(arg.(fmt.Stringer).String())
	default:
		w.failed = true
	}
}
