package typed

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/hex"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
	"github.com/leasecache/leasecache/internal/keyformat"
)

// part appends the text of an id, or of a part of it.
type part func(dst []byte, v reflect.Value) ([]byte, error)

var (
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
	stringer      = reflect.TypeFor[fmt.Stringer]()
)

func isInteger(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr }

// spelling says how the pointers in an id are written.
type spelling struct {
	follow bool           // as what they point to
	within []reflect.Type // the pointers that lead here
	loss   *error         // receives the first field that the text lacks
}

// idPart returns the part for a whole id. It follows pointers only if String methods do not cover them, because those
// spellings are a stored format.
func idPart(t reflect.Type) (p part, loss, err error) {
	p, err = spelling{loss: &loss}.partOf(t, true, "")
	if err != nil && t.Kind() != reflect.Pointer {
		loss = nil
		p, err = spelling{follow: true, loss: &loss}.partOf(t, true, "")
	}
	return p, loss, err
}

func marshalText(t reflect.Type) (reflect.Method, bool)  { return t.MethodByName("MarshalText") }
func stringMethod(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("String") }

// lostField returns an error if a struct has the method for its text from one of its fields, which knows nothing of the others.
func lostField(t reflect.Type, method typeinfo.Method) error {
	outer := typeinfo.Pointee(t)
	for _, embedded := range method.Promotion(t) {
		for f := range outer.Fields() {
			if f.Name != embedded.Name && f.Name != "_" && f.Type.Size() > 0 {
				return fmt.Errorf("%v takes its text from the embedded %v, and so loses its field %s", outer, embedded.Type, f.Name)
			}
		}
		outer = typeinfo.Pointee(embedded.Type)
	}
	return nil
}

// orNil writes keyformat.Nil for a nil pointer whose method cannot handle that.
func orNil(method part) part {
	return func(dst []byte, v reflect.Value) (text []byte, err error) {
		defer func() {
			if v.Kind() == reflect.Pointer && v.IsNil() && recover() != nil {
				text = append(dst, keyformat.Nil...)
			}
		}()
		return method(dst, v)
	}
}

// partOf returns the part for a type. The rules are those of encoding/json for the keys of a map, with arrays and structs
// added. A String method counts only if nothing else is left, because it need not tell all values apart. exported is
// false inside of an unexported field, whose methods cannot be called.
func (s spelling) partOf(t reflect.Type, exported bool, separator string) (part, error) {
	kind := t.Kind()
	switch {
	case kind == reflect.Interface:
		return nil, fmt.Errorf("%v may hold values of several types", t)
	case kind == reflect.String:
		return func(dst []byte, v reflect.Value) ([]byte, error) {
			return keyformat.Escape(dst, v.String(), separator), nil
		}, nil
	case exported && t.Implements(textMarshaler):
		*s.loss = cmp.Or(*s.loss, lostField(t, marshalText))
		return orNil(func(dst []byte, v reflect.Value) ([]byte, error) {
			text, err := v.Interface().(encoding.TextMarshaler).MarshalText()
			return keyformat.Escape(dst, string(text), separator), err
		}), nil
	case kind == reflect.Bool:
		return func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendBool(dst, v.Bool()), nil }, nil
	case isInteger(t) && kind <= reflect.Int64:
		return func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendInt(dst, v.Int(), 10), nil }, nil
	case isInteger(t):
		return func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendUint(dst, v.Uint(), 10), nil }, nil
	case kind == reflect.Array && t.Elem().Kind() == reflect.Uint8:
		return appendBytes, nil
	}
	earlierLoss := *s.loss
	all, err := s.partsOf(t, exported)
	if err != nil && exported && t.Implements(stringer) {
		*s.loss = cmp.Or(earlierLoss, lostField(t, stringMethod))
		return orNil(func(dst []byte, v reflect.Value) ([]byte, error) {
			return keyformat.Escape(dst, v.Interface().(fmt.Stringer).String(), separator), nil
		}), nil
	}
	return all, err
}

func appendBytes(dst []byte, v reflect.Value) ([]byte, error) {
	for i := range v.Len() {
		dst = hex.AppendEncode(dst, []byte{byte(v.Index(i).Uint())})
	}
	return dst, nil
}

// partsOf returns the part for an array, a struct or a pointer. A type always has the same parts, so commas between them are
// enough to tell two values apart.
func (s spelling) partsOf(t reflect.Type, exported bool) (part, error) {
	var parts []part
	var values func(v reflect.Value, i int) reflect.Value
	switch t.Kind() {
	case reflect.Array:
		p, err := s.partOf(t.Elem(), exported, keyformat.FieldSeparator)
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
			p, err := s.partOf(f.Type, exported && f.IsExported(), keyformat.FieldSeparator)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f.Name, err)
			}
			parts, fields = append(parts, p), append(fields, i)
		}
		values = func(v reflect.Value, i int) reflect.Value { return v.Field(fields[i]) }
	case reflect.Pointer:
		return s.pointerPart(t, exported)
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

func (s spelling) pointerPart(t reflect.Type, exported bool) (part, error) {
	if !s.follow || slices.Contains(s.within, t) {
		return nil, fmt.Errorf("%v has no method MarshalText", t)
	}
	s.within = append(slices.Clip(s.within), t)
	target, err := s.partOf(t.Elem(), exported, keyformat.FieldSeparator)
	return func(dst []byte, v reflect.Value) ([]byte, error) {
		if v.IsNil() {
			return append(dst, keyformat.Nil...), nil
		}
		text, err := target(nil, v.Elem())
		if bytes.HasPrefix(text, []byte(keyformat.Nil)) { // a pointer to nil is not nil
			dst = append(dst, keyformat.Nil...)
		}
		return append(dst, text...), err
	}, err
}
