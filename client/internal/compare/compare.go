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
	if !r.sameOfAnyType(reflect.ValueOf(was).Elem(), reflect.ValueOf(is).Elem()) {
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

func (r *roundTrip) sameOfAnyType(was, is reflect.Value) bool {
	return r.same(planOf(was.Type()), was, is)
}

// same compares two addressable values of the plan's type.
func (r *roundTrip) same(p *plan, was, is reflect.Value) bool {
	if p.byMethod != nil {
		if same, known := p.byMethod(was, is); known {
			return same
		}
	}
	switch was.Kind() {
	case reflect.Func, reflect.Chan:
		return true
	case reflect.Float32, reflect.Float64:
		return cmp.Compare(was.Float(), is.Float()) == 0 // also for NaN
	case reflect.Pointer:
		return was.IsNil() == is.IsNil() && (was.IsNil() || p.mayCycle && r.visited(was, is) || r.same(p.elem, was.Elem(), is.Elem()))
	case reflect.Interface:
		return r.sameDynamic(was, is)
	case reflect.Slice, reflect.Array:
		return was.Len() == is.Len() && r.sameElements(p, was, is)
	case reflect.Map:
		return was.Len() == is.Len() && (p.mayCycle && r.visited(was, is) || r.sameEntries(p, was, is))
	case reflect.Struct:
		return r.sameFields(p, was, is)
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

func (r *roundTrip) sameElements(p *plan, was, is reflect.Value) bool {
	if was.Type().Elem().Kind() == reflect.Uint8 {
		return bytes.Equal(was.Bytes(), is.Bytes())
	}
	for i := range was.Len() {
		if !r.same(p.elem, was.Index(i), is.Index(i)) {
			return false
		}
	}
	return true
}

func (r *roundTrip) sameEntries(p *plan, was, is reflect.Value) bool {
	if was.Type().Key() == timeType { // or entry would search the whole map for each key
		was, is = inUTC(was), inUTC(is)
	}
	for key, value := range was.Seq2() {
		name := "[]"
		if key.Kind() == reflect.String && value.Kind() == reflect.Interface { // a document. The keys of other maps are ids, which may be secrets
			name = key.String()
		}
		r.path = append(r.path, name)
		if other := entry(is, key); !other.IsValid() || !r.same(p.elem, typeinfo.Addressable(value), typeinfo.Addressable(other)) {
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
		if new(roundTrip).sameOfAnyType(typeinfo.Addressable(key), typeinfo.Addressable(other)) {
			return value
		}
	}
	return reflect.Value{}
}

func (r *roundTrip) sameFields(p *plan, was, is reflect.Value) bool {
	for i := range p.fields {
		f := &p.fields[i]
		a, b := typeinfo.Exposed(was.Field(f.Index[0])), typeinfo.Exposed(is.Field(f.Index[0]))
		r.path = append(r.path, f.Name)
		switch {
		case slices.Contains(r.allowed, f.Name):
		case f.isHidden:
			if hasVanished(a, b, is) && !isCleared(was, f.StructField) {
				return false
			}
		case f.onlyIfVanished && !b.IsZero():
		case !r.same(f.plan, a, b):
			return false
		}
		r.path = r.path[:len(r.path)-1]
	}
	return true
}

// sameDynamic compares two interfaces. A codec cannot know the type in one: JSON returns an int as a float64, and a struct as a map.
func (r *roundTrip) sameDynamic(was, is reflect.Value) bool {
	a, b := was.Elem(), is.Elem()
	switch {
	case was.IsNil():
		return is.IsNil()
	case b.IsValid() && a.Type() == b.Type():
		return r.sameOfAnyType(typeinfo.Addressable(a), typeinfo.Addressable(b))
	case a.CanInt() && b.CanFloat() && a.Int() != int64(b.Float()), a.CanUint() && b.CanFloat() && a.Uint() != uint64(b.Float()):
		return false
	case r.retyped == nil:
		r.retyped = fmt.Errorf("%s was %T and is %T", r.place(), was.Interface(), is.Interface())
	}
	return SameJSON(was.Interface(), is.Interface())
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
		d.UseNumber()
		if err != nil || d.Decode(&parsed[i]) != nil {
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
