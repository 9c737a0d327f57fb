// Package typeinfo answers the questions about types that several packages of the client have.
package typeinfo

import (
	"encoding"
	"encoding/gob"
	"encoding/json"
	"reflect"
)

// DecodesItself reports whether a codec leaves the decoding of a type to its methods.
func DecodesItself(t reflect.Type) bool {
	switch reflect.Zero(reflect.PointerTo(t)).Interface().(type) {
	case json.Unmarshaler, encoding.TextUnmarshaler, encoding.BinaryUnmarshaler, gob.GobDecoder:
		return true
	}
	return false
}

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
