// Package typeinfo answers the questions about types that several packages of the client have.
package typeinfo

import (
	"reflect"
	"slices"
	"sync"
)

// Pointee returns the type behind any number of pointers.
func Pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// PackageOf returns the import path of a value's type, also behind a pointer. It is empty for nil.
func PackageOf(value any) string {
	if value == nil {
		return ""
	}
	return Pointee(reflect.TypeOf(value)).PkgPath()
}

// Exposed returns a field of an addressable struct as if it were exported, so that it can be set, and its methods called.
func Exposed(field reflect.Value) reflect.Value {
	if field.CanInterface() {
		return field
	}
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

// Name returns the name of a type, with the import path of a named one.
func Name(t reflect.Type) string { return Pointee(t).PkgPath() + " " + t.String() }

// Addressable returns a copy of a value.
func Addressable(v reflect.Value) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	return own
}

var cycles sync.Map // by reflect.Type

// MayCycle reports whether a value of a type could lead to itself, or to another value that does.
func MayCycle(t reflect.Type) bool {
	known, ok := cycles.Load(t)
	if !ok {
		known, _ = cycles.LoadOrStore(t, mayCycle(t, make(map[reflect.Type]bool)))
	}
	return known.(bool)
}

// isOpen reports whether a value of type t can refer to itself. isOpen is true for the types on the way to t, and false for those that
// are done.
func mayCycle(t reflect.Type, isOpen map[reflect.Type]bool) bool {
	if open, known := isOpen[t]; known {
		return open
	}
	isOpen[t] = true
	defer func() { isOpen[t] = false }()
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return mayCycle(t.Elem(), isOpen)
	case reflect.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return mayCycle(f.Type, isOpen) })
	}
	return t.Kind() == reflect.Interface
}
