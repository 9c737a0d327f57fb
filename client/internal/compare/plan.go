package compare

import (
	"bytes"
	"database/sql/driver"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// plan has the rules that depend only on a type, so that they are worked out once.
type plan struct {
	byMethod comparison // of a type that decodes itself, or nil
	mayCycle bool
	elem     *plan   // of a pointer, slice, array or map
	fields   []field // those that count
}

type comparison func(was, is reflect.Value) (same, known bool)

type field struct {
	reflect.StructField
	plan           *plan
	isHidden       bool
	onlyIfVanished bool
}

var plansByType sync.Map

func planOf(t reflect.Type) *plan {
	p, ok := plansByType.Load(t)
	if !ok {
		p, _ = plansByType.LoadOrStore(t, plans{}.of(t))
	}
	return p.(*plan)
}

// plans has the types that were met, because a type may contain itself.
type plans map[reflect.Type]*plan

func (all plans) of(t reflect.Type) *plan {
	if all[t] != nil {
		return all[t]
	}
	p := new(plan)
	all[t] = p
	if t.PkgPath() != "" && typeinfo.DecodesItself(t) {
		p.byMethod = methodOf(t)
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		p.elem, p.mayCycle = all.of(t.Elem()), typeinfo.MayCycle(t)
	case reflect.Struct:
		p.fields = all.fieldsOf(t)
	}
	return p
}

func (all plans) fieldsOf(t reflect.Type) (fields []field) {
	for f := range t.Fields() {
		switch kind := f.Type.Kind(); {
		case isHidden(f.Name):
			fields = append(fields, field{StructField: f, isHidden: true})
		case holdsNoData(t, f):
		case f.IsExported(), f.Anonymous, !typeinfo.DecodesItself(t):
			fields = append(fields, field{StructField: f, plan: all.of(f.Type)})
		case kind <= reflect.Float64, kind == reflect.String, hasField(t, reflect.StructField.IsExported):
			// The type may keep a value in several forms, so only what has vanished counts:
			// in an opaque type, only a number or a text.
			fields = append(fields, field{StructField: f, plan: all.of(f.Type), onlyIfVanished: true})
		}
	}
	return fields
}

func holdsNoData(in reflect.Type, f reflect.StructField) bool {
	switch {
	case typeinfo.Pointee(f.Type).PkgPath() == "sync":
		return true
	case f.IsExported():
		return strings.HasPrefix(f.Name, "XXX_") && IsMessage(in)
	case isEntity(in): // its connection, and foreign keys that no method returns
		return f.Name == "config" || f.Type.Kind() == reflect.Pointer
	}
	return IsMessage(in) && !hasField(in, func(f reflect.StructField) bool { return f.Anonymous })
}

// isEntity reports whether ent has generated a struct.
func isEntity(t reflect.Type) bool {
	first := t.Field(0)
	return first.Anonymous && first.Name == "config" &&
		(first.Tag.Get("json") == "-" || hasField(t, func(f reflect.StructField) bool { return f.Name == "selectValues" }))
}

func hasField(t reflect.Type, is func(reflect.StructField) bool) bool {
	for i := range t.NumField() {
		if is(t.Field(i)) {
			return true
		}
	}
	return false
}

// methodOf returns the way that a type which decodes itself offers to compare its values, or nil.
func methodOf(t reflect.Type) comparison {
	switch {
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return func(was, is reflect.Value) (same, known bool) {
			return bytes.Equal(was.Bytes(), is.Bytes()) || SameJSON(was.Addr().Interface(), is.Addr().Interface()), true
		}
	case t.Kind() != reflect.Struct:
	case t.ConvertibleTo(timeType):
		return func(was, is reflect.Value) (same, known bool) {
			return (*time.Time)(was.Addr().UnsafePointer()).Equal(*(*time.Time)(is.Addr().UnsafePointer())), true
		}
	case hasField(t, func(f reflect.StructField) bool { return f.Anonymous && t.NumField() > 1 || f.Tag.Get("json") == "-" }):
		return nil // the methods of an embedded field know nothing of the others, and those of a row may ignore what JSON omits
	}
	equal, ok := reflect.PointerTo(t).MethodByName("Equal")
	f := equal.Type
	if !ok || f.NumIn() != 2 || f.In(1) != t && f.In(1) != f.In(0) || f.NumOut() != 1 || f.Out(0).Kind() != reflect.Bool {
		return sameColumn
	}
	return func(was, is reflect.Value) (same, known bool) {
		defer func() { _ = recover() }() // the program may never call it on such a value; the fields decide then
		if equal.Type.In(1) != t {
			is = is.Addr()
		}
		return equal.Func.Call([]reflect.Value{was.Addr(), is})[0].Bool(), true
	}
}

// sameColumn compares what a database would get. A difference there decides nothing.
func sameColumn(was, is reflect.Value) (same, known bool) {
	defer func() { _ = recover() }() // as for Equal
	if column, ok := was.Addr().Interface().(driver.Valuer); ok {
		x, err1 := column.Value()
		y, err2 := is.Addr().Interface().(driver.Valuer).Value()
		same = err1 == nil && err2 == nil && reflect.DeepEqual(x, y)
	}
	return same, same
}
