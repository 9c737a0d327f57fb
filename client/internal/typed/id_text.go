package typed

import (
	"bytes"
	"cmp"
	"database/sql/driver"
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
	valuer        = reflect.TypeFor[driver.Valuer]()
	stringer      = reflect.TypeFor[fmt.Stringer]()
)

func isInteger(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr }

// spelling says how the pointers in an id are written.
type spelling struct {
	follow bool           // as what they point to
	within []reflect.Type // the pointers that lead here
	found  *idFields      // receives what the parts show
}

// idFields describes the fields in the text of an id.
type idFields struct {
	isText []bool // for each of them: it is a string

	// Loss names a field of the ids that the keys lack, or is nil. Such keys keep their spelling all the same:
	//
	//	1: a deploy changes a key. 2: a new instance invalidates the new key. 3: an old instance still reads the old one.
	Loss error
	// Nullable names a type such as pgtype.Text among the fields, or is nil. The keys also spell its field Valid, so no rule of a
	// follower names them. For the same reason as with Loss, they keep that spelling.
	Nullable error
	// HasNullableUUID is for pgtype.UUID, whose spelling the rules know.
	HasNullableUUID bool
}

// leaf notes a field that has no further ones.
func (s spelling) leaf(isText bool, p part) (part, error) {
	s.found.isText = append(s.found.isText, isText)
	return p, nil
}

// noteNullable records whether a struct in an id is a nullable type of a database driver.
func (s spelling) noteNullable(t reflect.Type) {
	valid, hasValid := t.FieldByName("Valid")
	if !hasValid || len(valid.Index) > 1 || valid.Type.Kind() != reflect.Bool || !reflect.PointerTo(t).Implements(valuer) {
		return
	}
	if t.NumField() == 2 && t.Field(0).Type == reflect.TypeFor[[16]byte]() {
		s.found.HasNullableUUID = true
	} else if s.found.Nullable == nil {
		s.found.Nullable = fmt.Errorf("its id has a %v", t)
	}
}

// idPart returns the part for a whole id. It follows pointers only if String methods do not cover them, because those
// spellings are a stored format.
func idPart(t reflect.Type) (p part, found idFields, err error) {
	p, err = spelling{found: &found}.partOf(t, true, "")
	if err != nil && t.Kind() != reflect.Pointer {
		found = idFields{}
		p, err = spelling{follow: true, found: &found}.partOf(t, true, "")
	}
	return p, found, err
}

func marshalText(t reflect.Type) (reflect.Method, bool)  { return t.MethodByName("MarshalText") }
func stringMethod(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("String") }

// lostField returns an error if a struct inherits a method such as MarshalText from an embedded field, because that text would
// lack the struct's other fields.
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
		return s.leaf(true, func(dst []byte, v reflect.Value) ([]byte, error) {
			return keyformat.Escape(dst, v.String(), separator), nil
		})
	case exported && t.Implements(textMarshaler):
		s.found.Loss = cmp.Or(s.found.Loss, lostField(t, marshalText))
		return s.leaf(false, orNil(func(dst []byte, v reflect.Value) ([]byte, error) {
			text, err := v.Interface().(encoding.TextMarshaler).MarshalText()
			return keyformat.Escape(dst, string(text), separator), err
		}))
	case kind == reflect.Bool:
		return s.leaf(false, func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendBool(dst, v.Bool()), nil })
	case isInteger(t) && kind <= reflect.Int64:
		return s.leaf(false, func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendInt(dst, v.Int(), 10), nil })
	case isInteger(t):
		return s.leaf(false, func(dst []byte, v reflect.Value) ([]byte, error) { return strconv.AppendUint(dst, v.Uint(), 10), nil })
	case kind == reflect.Array && t.Elem().Kind() == reflect.Uint8:
		return s.leaf(false, appendBytes)
	}
	earlier := *s.found
	all, err := s.partsOf(t, exported)
	switch {
	case err != nil && exported && t.Implements(stringer):
		*s.found = earlier
		s.found.Loss = cmp.Or(earlier.Loss, lostField(t, stringMethod))
		return s.leaf(false, orNil(func(dst []byte, v reflect.Value) ([]byte, error) {
			return keyformat.Escape(dst, v.Interface().(fmt.Stringer).String(), separator), nil
		}))
	case err == nil && len(s.found.isText) == len(earlier.isText): // an empty struct is an empty field
		return s.leaf(false, all)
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
		before := len(s.found.isText)
		p, err := s.partOf(t.Elem(), exported, keyformat.FieldSeparator)
		if err != nil {
			return nil, err
		}
		parts = slices.Repeat([]part{p}, t.Len())
		s.found.isText = append(s.found.isText[:before], slices.Repeat(s.found.isText[before:], t.Len())...)
		values = reflect.Value.Index
	case reflect.Struct:
		s.noteNullable(t)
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
