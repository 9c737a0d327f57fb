// Package compare compares a loaded value with the one that a hit would return. It is more tolerant than reflect.DeepEqual, because
// a value that differs is not cached. These are no differences, although package exact repairs some:
//
//   - nil instead of an empty slice or map
//   - another form of the same value, in a type that decodes itself: a time's zone, a decimal's exponent, spaces in raw JSON
//   - fields that hold no data: locks, functions, the state of a protobuf message, an ORM's handle of the database
package compare

import (
	"bytes"
	"cmp"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// Values compares what two pointers of one type point to, without the fields that have the allowed names. lost names the first place
// whose data differs. retyped names the first value in an interface that has kept its data, but not its type.
func Values(was, is any, allowed []string) (lost, retyped error) {
	r := roundTrip{allowed: allowed}
	if !r.same(reflect.ValueOf(was).Elem(), reflect.ValueOf(is).Elem()) {
		lost = fmt.Errorf("%s differs after decoding", r.place())
		if slices.ContainsFunc(r.path, isHidden) {
			lost = fmt.Errorf("%w, because an opaque protobuf message needs protobuf's encoding: make the whole value a message, and pass the codec that cache.Codec shows", lost)
		}
	}
	return lost, r.retyped
}

// roundTrip is the state of one comparison.
type roundTrip struct {
	allowed []string // names of fields
	path    []string // to the values that are compared; after a difference, to that
	retyped error    // the first value in an interface that has kept its data, but not its type
	seen    map[visit]bool
}

var timeType = reflect.TypeFor[time.Time]()

type visit struct {
	was, is unsafe.Pointer
	t       reflect.Type
}

func (r *roundTrip) place() string { return strings.Join(append([]string{"value"}, r.path...), ".") }

// same compares two addressable values of one type.
func (r *roundTrip) same(was, is reflect.Value) bool {
	if was.Type().PkgPath() != "" && typeinfo.DecodesItself(was.Type()) {
		if same, known := sameByMethod(was, is); known {
			return same
		}
	}
	switch was.Kind() {
	case reflect.Func, reflect.Chan:
		return true
	case reflect.Float32, reflect.Float64:
		return cmp.Compare(was.Float(), is.Float()) == 0 // also for NaN
	case reflect.Pointer:
		return was.IsNil() == is.IsNil() && (was.IsNil() || r.visited(was, is) || r.same(was.Elem(), is.Elem()))
	case reflect.Interface:
		return r.sameDynamic(was, is)
	case reflect.Slice, reflect.Array:
		return was.Len() == is.Len() && r.sameElements(was, is)
	case reflect.Map:
		return was.Len() == is.Len() && (r.visited(was, is) || r.sameEntries(was, is))
	case reflect.Struct:
		return r.sameFields(was, is)
	}
	return was.Equal(is)
}

// visited ends cycles.
func (r *roundTrip) visited(was, is reflect.Value) bool {
	if r.seen == nil {
		r.seen = make(map[visit]bool)
	}
	v := visit{was.UnsafePointer(), is.UnsafePointer(), was.Type()}
	seen := r.seen[v]
	r.seen[v] = true
	return seen
}

func (r *roundTrip) sameElements(was, is reflect.Value) bool {
	if was.Type().Elem().Kind() == reflect.Uint8 {
		return bytes.Equal(was.Bytes(), is.Bytes())
	}
	for i := range was.Len() {
		if !r.same(was.Index(i), is.Index(i)) {
			return false
		}
	}
	return true
}

func (r *roundTrip) sameEntries(was, is reflect.Value) bool {
	if was.Type().Key() == timeType { // or entry would search the whole map for each key
		was, is = inUTC(was), inUTC(is)
	}
	for key, value := range was.Seq2() {
		name := "[]"
		if key.Kind() == reflect.String && value.Kind() == reflect.Interface { // a document. The keys of other maps are ids, which may be secrets
			name = key.String()
		}
		r.path = append(r.path, name)
		if other := entry(is, key); !other.IsValid() || !r.same(typeinfo.Addressable(value), typeinfo.Addressable(other)) {
			return false
		}
		r.path = r.path[:len(r.path)-1]
	}
	return true
}

// inUTC returns a copy of a map by time, or the map itself if it has one instant in two zones.
func inUTC(m reflect.Value) reflect.Value {
	utc := reflect.MakeMapWithSize(m.Type(), m.Len())
	for key, value := range m.Seq2() {
		utc.SetMapIndex(reflect.ValueOf(key.Interface().(time.Time).UTC()), value)
	}
	if utc.Len() < m.Len() {
		return m
	}
	return utc
}

// entry is MapIndex that also finds a key in another form, such as a decimal.
func entry(m, key reflect.Value) reflect.Value {
	if value := m.MapIndex(key); value.IsValid() {
		return value
	}
	for other, value := range m.Seq2() {
		if new(roundTrip).same(typeinfo.Addressable(key), typeinfo.Addressable(other)) {
			return value
		}
	}
	return reflect.Value{}
}

func (r *roundTrip) sameFields(was, is reflect.Value) bool {
	for i := range was.NumField() {
		f := was.Type().Field(i)
		a, b := typeinfo.Exposed(was.Field(i)), typeinfo.Exposed(is.Field(i))
		r.path = append(r.path, f.Name)
		switch {
		case slices.Contains(r.allowed, f.Name):
		case isHidden(f.Name):
			if hasVanished(a, b, is) && !isCleared(was, f) {
				return false
			}
		case holdsNoData(was.Type(), f):
		case !f.IsExported() && !f.Anonymous && typeinfo.DecodesItself(was.Type()):
			// The type may keep a value in several forms, so only what has vanished counts: in an opaque type, only a number or a text.
			counts := a.Kind() <= reflect.Float64 || a.Kind() == reflect.String || hasField(was.Type(), reflect.StructField.IsExported)
			if counts && b.IsZero() && !r.same(a, b) {
				return false
			}
		case !r.same(a, b):
			return false
		}
		r.path = r.path[:len(r.path)-1]
	}
	return true
}

func holdsNoData(in reflect.Type, f reflect.StructField) bool {
	switch {
	case typeinfo.Pointee(f.Type).PkgPath() == "sync":
		return true
	case f.IsExported():
		return strings.HasPrefix(f.Name, "XXX_") && IsMessage(in)
	case isEntity(in): // its connection, and foreign keys that no method returns
		return f.Name == "config" || f.Type.Kind() == reflect.Pointer
	}
	return IsMessage(in) && !hasField(in, func(f reflect.StructField) bool { return f.Anonymous })
}

// isEntity reports whether ent has generated a struct.
func isEntity(t reflect.Type) bool {
	first := t.Field(0)
	return first.Anonymous && first.Name == "config" &&
		(first.Tag.Get("json") == "-" || hasField(t, func(f reflect.StructField) bool { return f.Name == "selectValues" }))
}

func hasField(t reflect.Type, is func(reflect.StructField) bool) bool {
	for i := range t.NumField() {
		if is(t.Field(i)) {
			return true
		}
	}
	return false
}

// sameDynamic compares two interfaces. A codec cannot know the type in one: JSON returns an int as a float64, and a struct as a map.
func (r *roundTrip) sameDynamic(was, is reflect.Value) bool {
	a, b := was.Elem(), is.Elem()
	switch {
	case was.IsNil():
		return is.IsNil()
	case b.IsValid() && a.Type() == b.Type():
		return r.same(typeinfo.Addressable(a), typeinfo.Addressable(b))
	case a.CanInt() && b.CanFloat() && a.Int() != int64(b.Float()), a.CanUint() && b.CanFloat() && a.Uint() != uint64(b.Float()):
		return false
	case r.retyped == nil:
		r.retyped = fmt.Errorf("%s was %T and is %T", r.place(), was.Interface(), is.Interface())
	}
	return SameJSON(was.Interface(), is.Interface())
}

// sameByMethod compares two values of a type that decodes itself, if the type offers a way.
func sameByMethod(was, is reflect.Value) (same, known bool) {
	a, b := was.Addr().Interface(), is.Addr().Interface()
	if t, ok := a.(*time.Time); ok { // the commonest, without the cost of reflection
		return t.Equal(*b.(*time.Time)), true
	}
	if was.Kind() == reflect.Slice && was.Type().Elem().Kind() == reflect.Uint8 {
		return bytes.Equal(was.Bytes(), is.Bytes()) || SameJSON(a, b), true
	}
	if t := was.Type(); t.Kind() == reflect.Struct {
		if t.ConvertibleTo(timeType) {
			return was.Convert(timeType).Interface().(time.Time).Equal(is.Convert(timeType).Interface().(time.Time)), true
		}
		// The methods of an embedded field know nothing of the others, and those of a row may ignore what JSON omits.
		if hasField(t, func(f reflect.StructField) bool { return f.Anonymous && t.NumField() > 1 || f.Tag.Get("json") == "-" }) {
			return false, false
		}
	}
	defer func() { _ = recover() }() // the program may never call these methods on such a value; its fields decide then
	if equal := was.Addr().MethodByName("Equal"); equal.IsValid() {
		t := equal.Type()
		for _, other := range []reflect.Value{is, is.Addr()} {
			if t.NumIn() == 1 && t.In(0) == other.Type() && t.NumOut() == 1 && t.Out(0).Kind() == reflect.Bool {
				return equal.Call([]reflect.Value{other})[0].Bool(), true
			}
		}
	}
	if column, ok := a.(driver.Valuer); ok {
		x, err1 := column.Value()
		y, err2 := b.(driver.Valuer).Value()
		same = err1 == nil && err2 == nil && reflect.DeepEqual(x, y)
	}
	return same, same
}

// SameJSON reports whether two values have the same JSON, in any order of the fields and any spelling of the numbers.
func SameJSON(a, b any) bool {
	if n, f := reflect.ValueOf(a), reflect.ValueOf(b); n.CanInt() && n.Type().PkgPath() == "" && f.CanFloat() { // the commonest in a row
		return float64(n.Int()) == f.Float() && n.Int() == int64(f.Float())
	}
	var parsed [2]any
	for i, value := range []any{a, b} {
		text, err := json.Marshal(value)
		d := json.NewDecoder(bytes.NewReader(text))
		if d.UseNumber(); err != nil || d.Decode(&parsed[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(parsed[0], parsed[1]) || reflect.DeepEqual(withFractions(parsed[0]), withFractions(parsed[1]))
}

// withFractions rewrites the numbers in parsed JSON, so that 1.5 and 1.50 are both 3/2.
func withFractions(parsed any) any {
	switch v := parsed.(type) {
	case json.Number:
		if n, ok := new(big.Rat).SetString(string(v)); ok {
			return json.Number(n.String())
		}
	case []any:
		for i := range v {
			v[i] = withFractions(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = withFractions(v[key])
		}
	}
	return parsed
}
