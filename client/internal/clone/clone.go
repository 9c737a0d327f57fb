// Package clone copies values, which is several times faster than decoding them.
package clone

import (
	"math/big"
	"reflect"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// IsFlat reports whether an assignment copies all of a type that a program can change.
func IsFlat(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return IsFlat(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if !IsFlat(f.Type) {
				return t.ConvertibleTo(reflect.TypeFor[time.Time]())
			}
		}
		return true
	}
	return t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String
}

// For returns a function that copies what JSON or gob have decoded, or nil if the type has private references, or references that a
// method of the program decodes. Such a method may build cycles, or share memory on purpose. The codecs themselves build only trees.
// The function gives up if an interface holds anything but a plain value or a tree of JSON.
func For[T any]() func(T) (_ T, ok bool) {
	t := reflect.TypeFor[T]()
	known, isKnown := copiers.Load(t)
	if !isKnown {
		known, _ = copiers.LoadOrStore(t, copierOf[T](t))
	}
	return known.(func(T) (T, bool))
}

var copiers sync.Map // by type

func copierOf[T any](t reflect.Type) func(T) (T, bool) {
	p, ok := plans{}.of(t)
	switch {
	case !ok:
		return nil
	case p == nil:
		return func(value T) (T, bool) { return value, true }
	}
	return func(value T) (T, bool) {
		ok := p.detach(reflect.ValueOf(&value).Elem())
		return value, ok
	}
}

// plan says which places of a type need more than an assignment. That of a type without any is nil.
type plan struct {
	look      func(reflect.Value) bool // may change the copy, or give it up; nil is none
	key, elem *plan                    // of a map, and of a pointer, slice, array or map
	fields    []field                  // of a struct
}

type field struct {
	index      int
	plan       *plan
	omitsEmpty bool // an empty slice or map would return as nil
}

// plans has the types that were met, because a type may contain itself.
type plans map[reflect.Type]*plan

func (all plans) of(t reflect.Type) (p *plan, ok bool) {
	p = all[t]
	if p != nil || IsFlat(t) {
		return p, true
	}
	switch {
	case isImmutable(t):
		return nil, true
	case t == reflect.TypeFor[any]():
		return &plan{look: detachTree}, true
	case t == reflect.TypeFor[big.Int]():
		return &plan{look: detachInt}, true
	case typeinfo.DecodesItself(t) && !hasKnownDecoder(t):
		return nil, false
	}
	p = new(plan)
	all[t] = p
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		p.elem, ok = all.of(t.Elem())
		return p, ok && (t.Kind() != reflect.Map || IsFlat(t.Key()))
	case reflect.Struct:
		for f := range t.Fields() {
			inner, ok := all.of(f.Type)
			if !ok || inner != nil && !f.IsExported() {
				return nil, false
			}
			if inner != nil {
				p.fields = append(p.fields, field{index: f.Index[0], plan: inner})
			}
		}
		return p, true
	}
	return nil, false
}

// detach gives a value its own memory for all that it refers to. It returns false if a look gives up.
func (p *plan) detach(v reflect.Value) bool {
	if p == nil {
		return true
	}
	if p.look != nil && !p.look(v) {
		return false
	}
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for _, f := range p.fields {
			place := v.Field(f.index)
			if f.omitsEmpty && place.Len() == 0 && !place.IsNil() || !f.plan.detach(place) {
				return false
			}
		}
	case kind == reflect.Array:
		return p.detachElements(v)
	case kind == reflect.Pointer && !v.IsNil():
		own := reflect.New(v.Type().Elem())
		own.Elem().Set(v.Elem())
		v.Set(own)
		return p.elem.detach(own.Elem())
	case kind == reflect.Slice && !v.IsNil():
		own := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(own, v)
		v.Set(own)
		return p.detachElements(v)
	case kind == reflect.Map && !v.IsNil():
		return p.detachEntries(v)
	}
	return true
}

func (p *plan) detachElements(v reflect.Value) bool {
	for i := 0; p.elem != nil && i < v.Len(); i++ {
		if !p.elem.detach(v.Index(i)) {
			return false
		}
	}
	return true
}

func (p *plan) detachEntries(v reflect.Value) bool {
	own := reflect.MakeMapWithSize(v.Type(), v.Len())
	key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for entry := v.MapRange(); entry.Next(); {
		key.SetIterKey(entry)
		elem.SetIterValue(entry)
		if !p.key.detach(key) || !p.elem.detach(elem) {
			return false
		}
		own.SetMapIndex(key, elem)
	}
	v.Set(own)
	return true
}

// Size returns about the bytes of a value that can be copied, with all that it refers to.
func Size[T any](value T) int {
	return int(reflect.TypeFor[T]().Size()) + referred(reflect.ValueOf(&value).Elem())
}

func referred(v reflect.Value) (n int) {
	switch v.Kind() {
	case reflect.String:
		return v.Len()
	case reflect.Pointer:
		if !v.IsNil() && v.Type() != reflect.TypeFor[*time.Location]() { // times share theirs
			return int(v.Type().Elem().Size()) + referred(v.Elem())
		}
	case reflect.Interface:
		if !v.IsNil() {
			return int(v.Elem().Type().Size()) + referred(v.Elem())
		}
	case reflect.Slice:
		n = v.Cap() * int(v.Type().Elem().Size())
		fallthrough
	case reflect.Array:
		for i := 0; v.Type().Elem().Kind() > reflect.Complex128 && i < v.Len(); i++ {
			n += referred(v.Index(i))
		}
	case reflect.Map:
		n = 2 * max(v.Len(), 4) * int(v.Type().Key().Size()+v.Type().Elem().Size()) // with its free slots
		for entry := v.MapRange(); entry.Next(); {
			n += referred(entry.Key()) + referred(entry.Value())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			n += referred(v.Field(i))
		}
	}
	return n
}
