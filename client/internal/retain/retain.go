// Package retain copies the strings that the client keeps after the call that has passed them. Some frameworks and query builders
// make a string of a buffer, and overwrite that buffer later:
//
//	1: a handler passes a path parameter to Get. 2: it times out, and its shared load goes on. 3: the next request overwrites
//	the parameter. 4: the loader reads another row, and fills the first key with it.
package retain

import (
	"encoding"
	"reflect"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// Strings returns a new slice with a copy of each string.
func Strings(list []string) []string {
	copies := slices.Clone(list)
	for i, s := range list {
		copies[i] = strings.Clone(s)
	}
	return copies
}

// maxLevels is how many slices and maps inside each other are copied. One of them may contain itself.
const maxLevels = 8

// Value returns a copy of an id or an argument with its own strings. It shares two things with the original:
//
//   - The target of a pointer, which may have an identity, as the location of a time does. Only a plain *string is copied.
//     Enumerations and unique.Handle compare their pointers. So a pointer to a string stays as it is if it has methods,
//     if it is in a type with MarshalText, or if it is unexported in a type with methods.
//   - The slices and maps in a struct. A lock of that struct may guard them, and its methods may never read them.
func Value[T any](value T) T {
	if isScalar(reflect.TypeFor[T]()) {
		return value
	}
	if s, ok := any(&value).(*string); ok {
		*s = strings.Clone(*s)
		return value
	}
	copied := value // only this variable moves to the heap
	detach(reflect.ValueOf(&copied).Elem(), reach{levels: maxLevels, optionals: true})
	return copied
}

// isScalar reports whether a type is a boolean, a number, or an array of these.
func isScalar(t reflect.Type) bool {
	if t.Kind() == reflect.Array {
		return isScalar(t.Elem())
	}
	return t.Kind() <= reflect.Complex128
}

// reach says what is copied besides strings.
type reach struct {
	levels    int  // of slices and maps
	optionals bool // the targets of pointers to strings
}

func (r reach) down() reach { return reach{r.levels - 1, r.optionals} }

func (r reach) flat() reach { return reach{0, r.optionals} }

// detach replaces what an addressable value refers to by copies.
func detach(v reflect.Value, r reach) {
	if isScalar(v.Type()) || v.IsZero() {
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.String:
		v.SetString(strings.Clone(v.String()))
	case kind == reflect.Pointer && r.optionals && v.Elem().Kind() == reflect.String && v.NumMethod() == 0:
		v.Set(copyOf(v.Elem(), r).Addr())
	case kind == reflect.Interface && !isScalar(v.Elem().Type()):
		v.Set(copyOf(v.Elem(), r))
	case kind == reflect.Struct:
		detachFields(v, r)
	case kind == reflect.Array:
		detachElements(v, r)
	case kind == reflect.Slice && r.levels > 0:
		elements := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(elements, v)
		detachElements(elements, r.down())
		v.Set(elements)
	case kind == reflect.Map && r.levels > 0:
		entries := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, value := range v.Seq2() {
			entries.SetMapIndex(copyOf(key, r.flat()), copyOf(value, r.down()))
		}
		v.Set(entries)
	}
}

func detachFields(v reflect.Value, r reach) {
	methods := v.Addr().Type()
	hasText := methods.Implements(reflect.TypeFor[encoding.TextMarshaler]())
	for i := range v.NumField() {
		field := v.Field(i)
		isHidden := methods.NumMethod() > 0 && !field.CanSet()
		detach(typeinfo.Exposed(field), reach{optionals: r.optionals && !hasText && !isHidden})
	}
}

func detachElements(v reflect.Value, r reach) {
	if isScalar(v.Type().Elem()) {
		return
	}
	for i := range v.Len() {
		detach(v.Index(i), r)
	}
}

// copyOf returns a detached and addressable copy.
func copyOf(v reflect.Value, r reach) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	detach(copied, r)
	return copied
}
