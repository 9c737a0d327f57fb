package clone

import (
	"encoding"
	"encoding/json"
	"reflect"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/leasecache/leasecache/client/internal/exact"
	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// ThroughJSON returns what encoding/json would decode from a value that it has encoded, if the result has the same data in the same
// form. It looks only at the places where the type could lose something, such as a string or a time.
//
// It judges nothing: when in doubt it returns nil, and the caller must decode and compare.
func ThroughJSON[T any](value *T) *T {
	t := reflect.TypeFor[T]()
	p, ok := jsonPlansByType.Load(t)
	if !ok {
		p, _ = jsonPlansByType.LoadOrStore(t, jsonPlans{}.of(t))
	}
	own := new(*value)
	if !p.(*plan).detach(reflect.ValueOf(own).Elem()) {
		return nil
	}
	return own
}

var jsonPlansByType sync.Map

// jsonPlans has the types that were met, because a type may contain itself.
type jsonPlans map[reflect.Type]*plan

var (
	unknown   = &plan{look: func(reflect.Value) bool { return false }}
	dropped   = &plan{look: func(v reflect.Value) bool { return v.IsZero() && clearSigns(v) }}
	omitsZero = &plan{look: clearSigns}
	validText = &plan{look: func(v reflect.Value) bool { return utf8.ValidString(v.String()) }}

	timeType = reflect.TypeFor[time.Time]()
)

func (all jsonPlans) of(t reflect.Type) *plan {
	switch {
	case all[t] != nil:
		return all[t]
	case t == timeType:
		return &plan{look: keepsTime}
	case t == reflect.TypeFor[json.Number](), typeinfo.HasJSONMethods(t):
		return unknown
	case typeinfo.HasTextMethods(t):
		textOf := typeinfo.TextOf(t)
		if !IsFlat(t) || textOf == nil {
			return unknown
		}
		return &plan{look: func(v reflect.Value) bool { return keepsOwnText(v, textOf) }}
	case t.Kind() <= reflect.Float64:
		return nil
	case t.Kind() == reflect.String:
		return validText
	}
	p := new(plan)
	all[t] = p
	switch t.Kind() {
	case reflect.Pointer:
		p.look, p.elem = func(v reflect.Value) bool { return !isNil(v.Elem()) }, all.of(t.Elem())
	case reflect.Slice, reflect.Array:
		p.elem = all.of(t.Elem())
	case reflect.Map:
		p.key, p.elem = all.of(t.Key()), all.of(t.Elem())
		if p.key != nil && p.key != validText {
			p.key = unknown
		}
	case reflect.Interface:
		p.look = all.documents(t)
	case reflect.Struct:
		*p = *all.ofStruct(t, make(map[string]bool))
	default:
		*p = *unknown
	}
	return p
}

// isNil reports whether JSON has null for a value, which also makes the pointer or the interface around it nil.
func isNil(v reflect.Value) bool {
	kind := v.Kind()
	return (kind == reflect.Pointer || kind == reflect.Interface || kind == reflect.Slice || kind == reflect.Map) && v.IsNil()
}

// usualTag matches the tags whose meaning is certain.
var usualTag = regexp.MustCompile(`^(\w[\w.-]*)?(,omitempty|,omitzero)*$`)

// ofStruct returns the plan for a struct, which may be an embedded one. names has those of the fields so far, because JSON drops
// fields that share one.
func (all jsonPlans) ofStruct(t reflect.Type, names map[string]bool) *plan {
	p := new(plan)
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		if name == "" {
			name = f.Name
		}
		name = strings.ToLower(strings.ToUpper(name))
		place := field{index: f.Index[0]}
		switch kind := f.Type.Kind(); {
		case tag == "-", !f.IsExported() && !f.Anonymous && tag == "":
			place.plan = dropped
		case f.Anonymous && kind == reflect.Struct && tag == "" && !typeinfo.HasJSONMethods(f.Type) && !typeinfo.HasTextMethods(f.Type):
			place.plan = all.ofStruct(f.Type, names)
		case f.Anonymous, !f.IsExported(), !usualTag.MatchString(tag), names[name]:
			return unknown
		case strings.Contains(options, "omitzero") && f.Type != timeType && typeinfo.HasIsZero(f.Type):
			return unknown
		default:
			names[name] = true
			place.plan = all.of(f.Type)
			place.omitsEmpty = strings.Contains(options, "omitempty") && (kind == reflect.Slice || kind == reflect.Map)
			isFloat, isComposite := kind == reflect.Float32 || kind == reflect.Float64, kind == reflect.Struct || kind == reflect.Array
			if isFloat && options != "" || isComposite && strings.Contains(options, "omitzero") {
				p.fields = append(p.fields, field{index: place.index, plan: omitsZero})
			}
		}
		if place.plan != nil {
			p.fields = append(p.fields, place)
		}
	}
	return p
}

// documents returns the look at an interface, which keeps only the types that JSON itself puts there.
func (all jsonPlans) documents(t reflect.Type) func(reflect.Value) bool {
	if t.NumMethod() > 0 {
		return reflect.Value.IsNil
	}
	kept := make(map[reflect.Type]*plan)
	for _, v := range []any{false, 0.0, "", []any{}, map[string]any{}} {
		kept[reflect.TypeOf(v)] = all.of(reflect.TypeOf(v))
	}
	return func(v reflect.Value) bool {
		if v.IsNil() {
			return true
		}
		p, ok := kept[v.Elem().Type()]
		if !ok || isNil(v.Elem()) {
			return false
		}
		held := typeinfo.Addressable(v.Elem())
		ok = p.detach(held)
		v.Set(held)
		return ok
	}
}

// clearSigns replaces a negative zero by a positive one, in a field that JSON omits if it is zero. A negative zero is one too, and
// returns without its sign.
func clearSigns(v reflect.Value) bool {
	if v.IsZero() {
		typeinfo.Exposed(v).SetZero()
	}
	return true
}

// keepsTime gives a time the form in which JSON returns it.
func keepsTime(v reflect.Value) bool {
	t := v.Addr().Interface().(*time.Time)
	was := *t
	if was.Location() == time.UTC {
		*t = was.UTC() // without the monotonic clock
		return true
	}
	text, err := was.AppendText(make([]byte, 0, len(time.RFC3339Nano)))
	return err == nil && !was.IsZero() && t.UnmarshalText(text) == nil && t.Equal(was) && exact.HasSameZone(was, *t)
}

// keepsOwnText reports whether a flat value that encodes itself as a text, such as a UUID, decodes to an equal value.
func keepsOwnText(v reflect.Value, textOf func(any) ([]byte, error)) bool {
	defer func() { _ = recover() }() // the caller's decoding reports it
	text, err := textOf(v.Addr().Interface())
	is := reflect.New(v.Type())
	decoder, ok := is.Interface().(encoding.TextUnmarshaler)
	return ok && err == nil && utf8.Valid(text) && decoder.UnmarshalText(text) == nil && is.Elem().Equal(v)
}
