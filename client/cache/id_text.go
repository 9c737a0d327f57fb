package cache

import (
	"encoding"
	"encoding/hex"
	"fmt"
	"reflect"
	"strconv"

	"github.com/leasecache/leasecache/internal/keyformat"
)

// part appends the text of an id, or of a part of it.
type part func(dst []byte, v reflect.Value) ([]byte, error)

var (
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
	stringer      = reflect.TypeFor[fmt.Stringer]()
)

func isInteger(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr }

// partOf returns the part for a type. The rules are those of encoding/json for the keys of a map, with arrays and structs
// added. A String method counts only if nothing else is left, because it need not tell all values apart. exported is
// false inside of an unexported field, whose methods cannot be called.
func partOf(t reflect.Type, exported bool, separator string) (part, error) {
	kind := t.Kind()
	switch {
	case kind == reflect.Interface:
		return nil, fmt.Errorf("%v may hold values of several types", t)
	case kind == reflect.String:
		return func(dst []byte, v reflect.Value) ([]byte, error) {
			return keyformat.Escape(dst, v.String(), separator), nil
		}, nil
	case exported && t.Implements(textMarshaler):
		return func(dst []byte, v reflect.Value) ([]byte, error) {
			text, err := v.Interface().(encoding.TextMarshaler).MarshalText()
			return keyformat.Escape(dst, string(text), separator), err
		}, nil
	case kind == reflect.Bool:
		return func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendBool(dst, v.Bool()), nil }, nil
	case isInteger(t) && kind <= reflect.Int64:
		return func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendInt(dst, v.Int(), 10), nil }, nil
	case isInteger(t):
		return func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendUint(dst, v.Uint(), 10), nil }, nil
	case kind == reflect.Array && t.Elem().Kind() == reflect.Uint8:
		return appendBytes, nil
	}
	all, err := partsOf(t, exported)
	if err != nil && exported && t.Implements(stringer) {
		return func(dst []byte, v reflect.Value) ([]byte, error) {
			return keyformat.Escape(dst, v.Interface().(fmt.Stringer).String(), separator), nil
		}, nil
	}
	return all, err
}

func appendBytes(dst []byte, v reflect.Value) ([]byte, error) {
	for i := range v.Len() {
		dst = hex.AppendEncode(dst, []byte{byte(v.Index(i).Uint())})
	}
	return dst, nil
}

// partsOf returns the part for an array or a struct. A type always has the same number of parts, so commas between them are
// enough to tell two values apart.
func partsOf(t reflect.Type, exported bool) (part, error) {
	var parts []part
	var values func(v reflect.Value, i int) reflect.Value
	switch t.Kind() {
	case reflect.Array:
		p, err := partOf(t.Elem(), exported, keyformat.FieldSeparator)
		if err != nil {
			return nil, err
		}
		for range t.Len() {
			parts = append(parts, p)
		}
		values = reflect.Value.Index
	case reflect.Struct:
		var fields []int
		for i := range t.NumField() {
			f := t.Field(i)
			if f.Name == "_" { // == ignores it, too
				continue
			}
			p, err := partOf(f.Type, exported && f.IsExported(), keyformat.FieldSeparator)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f.Name, err)
			}
			parts, fields = append(parts, p), append(fields, i)
		}
		values = func(v reflect.Value, i int) reflect.Value { return v.Field(fields[i]) }
	default:
		return nil, fmt.Errorf("%v has no method MarshalText", t)
	}
	return func(dst []byte, v reflect.Value) (_ []byte, err error) {
		for i, p := range parts {
			if i > 0 {
				dst = append(dst, keyformat.FieldSeparator...)
			}
			if dst, err = p(dst, values(v, i)); err != nil {
				return nil, err
			}
		}
		return dst, nil
	}, nil
}
