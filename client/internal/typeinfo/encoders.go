package typeinfo

import (
	"encoding"
	"encoding/gob"
	"encoding/json"
	"reflect"
)

// This file lists the methods that encoding/json calls. The names are constants, or the linker would keep all methods of the program.

// HasJSONMethods reports whether a type reads or writes its own JSON.
func HasJSONMethods(t reflect.Type) bool {
	_, a := reflect.PointerTo(t).MethodByName("MarshalJSON")
	_, b := reflect.PointerTo(t).MethodByName("MarshalJSONTo")
	_, c := reflect.PointerTo(t).MethodByName("UnmarshalJSON")
	return a || b || c || readsJSONTokens(t)
}

func readsJSONTokens(t reflect.Type) bool {
	_, ok := reflect.PointerTo(t).MethodByName("UnmarshalJSONFrom")
	return ok
}

var (
	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	textAppender    = reflect.TypeFor[encoding.TextAppender]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
)

// HasTextMethods reports whether a type reads or writes its own text. JSON uses that unless the type HasJSONMethods.
func HasTextMethods(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(textMarshaler) || p.Implements(textAppender) || p.Implements(textUnmarshaler)
}

// TextOf returns a function that writes the text of a type as JSON does, or nil if that depends on the place of a value. JSON calls the
// methods of a pointer only at some places.
func TextOf(t reflect.Type) func(value any) ([]byte, error) {
	switch p := reflect.PointerTo(t); {
	case t.Implements(textAppender):
		return func(value any) ([]byte, error) { return value.(encoding.TextAppender).AppendText(nil) }
	case t.Implements(textMarshaler) && !p.Implements(textAppender):
		return func(value any) ([]byte, error) { return value.(encoding.TextMarshaler).MarshalText() }
	}
	return nil
}

// HasIsZero reports whether a type decides when the tag omitzero omits it.
func HasIsZero(t reflect.Type) bool {
	_, a := t.MethodByName("IsZero")
	_, b := reflect.PointerTo(t).MethodByName("IsZero")
	return a || b
}

// DecodesItself reports whether a codec leaves the decoding of a type to its methods.
func DecodesItself(t reflect.Type) bool { return readsJSONTokens(t) || isNamedInShape(t) }

// isNamedInShape is DecodesItself without UnmarshalJSONFrom, which the stored fingerprints do not know.
func isNamedInShape(t reflect.Type) bool {
	switch reflect.Zero(reflect.PointerTo(t)).Interface().(type) {
	case json.Unmarshaler, encoding.TextUnmarshaler, encoding.BinaryUnmarshaler, gob.GobDecoder:
		return true
	}
	return false
}

// WithIgnoredMarshalText returns a type within t whose own MarshalText JSON ignores, because it prefers the AppendText of an
// embedded field. It returns nil if there is none.
func WithIgnoredMarshalText(t reflect.Type) reflect.Type {
	appendText := Method(func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("AppendText") })
	marshalText := Method(func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("MarshalText") })
	isQueued := map[reflect.Type]bool{t: true}
	for queue := []reflect.Type{t}; len(queue) > 0; queue = queue[1:] {
		var inner []reflect.Type
		switch t := queue[0]; t.Kind() {
		case reflect.Map:
			inner = append(inner, t.Key(), t.Elem())
		case reflect.Pointer, reflect.Slice, reflect.Array:
			inner = append(inner, t.Elem())
		case reflect.Struct:
			if !HasJSONMethods(t) && reflect.PointerTo(t).Implements(textMarshaler) && len(appendText.Promotion(t)) > len(marshalText.Promotion(t)) {
				return t
			}
			for field := range t.Fields() {
				inner = append(inner, field.Type)
			}
		}
		for _, t := range inner {
			if !isQueued[t] {
				queue, isQueued[t] = append(queue, t), true
			}
		}
	}
	return nil
}
