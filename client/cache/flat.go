package cache

import (
	"reflect"
	"time"
)

// isFlat reports whether an assignment copies all of a type that a program can change.
func isFlat(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return isFlat(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if !isFlat(f.Type) {
				return t.ConvertibleTo(reflect.TypeFor[time.Time]())
			}
		}
		return true
	}
	return t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String
}

// flatSize returns the bytes of a flat value, with those of its strings.
func flatSize[T any](value T) int {
	return int(reflect.TypeFor[T]().Size()) + stringBytes(reflect.ValueOf(value))
}

func stringBytes(v reflect.Value) (n int) {
	switch v.Kind() {
	case reflect.String:
		return v.Len()
	case reflect.Array:
		for i := range v.Len() {
			n += stringBytes(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			n += stringBytes(v.Field(i))
		}
	}
	return n
}
