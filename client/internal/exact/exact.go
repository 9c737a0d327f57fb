// Package exact keeps what JSON changes in a value although it keeps the data: the zone of a time, nil apart from empty, and the
// type in an interface. Diff compares a value with its decoded JSON, and returns the repairs that turn the one into the other.
// So they have no data that the JSON lacks.
//
// This is a stored format. The repair of a value is one of these, where a text has its length in front, and numbers are varints:
//
//	setNil, setEmpty                 of a slice or a map
//	setZone TEXT                     of a time: the name of its location
//	setOffset TEXT NUMBER            of a time in a fixed zone: its abbreviation and offset
//	setType ID TEXT REPAIR           of an interface: eight bytes for the type, and the JSON of its value
//	setLocalKey REPAIR               of an entry whose key is a local time
//	enter STEP REPAIR ... end        of the fields, elements or entries that need one
//
// A step is the name of a field, the number of an element, or the key of an entry. Pointers have no step. A REPAIR that
// changes nothing is end.
package exact

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/compare"
	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

const (
	end byte = iota
	enter
	setNil
	setEmpty
	setZone
	setOffset
	setType
	setLocalKey
)

// layout is what may need a repair in a struct.
type layout struct {
	isTime bool
	fields []field // by their names, so that their order in the struct does not count
	// unknown has the fields in which a protobuf message keeps what JSON drops without a trace.
	unknown []int
}

type field struct {
	name  string
	index int
}

var layouts sync.Map // by reflect.Type

func layoutOf(t reflect.Type) *layout {
	if known, ok := layouts.Load(t); ok {
		return known.(*layout)
	}
	l := &layout{isTime: isTime(t)}
	for f := range t.Fields() {
		switch {
		case slices.Contains([]string{"unknownFields", "extensionFields", "XXX_unrecognized"}, f.Name) && compare.IsMessage(t):
			l.unknown = append(l.unknown, f.Index[0])
		case isScalar(f.Type):
		case f.IsExported(), f.Anonymous, typeinfo.DecodesItself(t) && holdsTime(f.Type):
			l.fields = append(l.fields, field{f.Name, f.Index[0]})
		}
	}
	slices.SortFunc(l.fields, func(a, b field) int { return strings.Compare(a.name, b.name) })
	layouts.Store(t, l)
	return l
}

func isScalar(t reflect.Type) bool { return t.Kind() < reflect.Array || t.Kind() == reflect.String }

func isTime(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[time.Time]())
}

// holdsTime picks the unexported fields that count, such as that of an optional time. Others may keep one value in several forms.
func holdsTime(t reflect.Type) bool {
	if isTime(typeinfo.Pointee(t)) {
		return true
	}
	return t.Kind() == reflect.Struct && slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return holdsTime(f.Type) })
}

// timeIn returns the time in an addressable value for which isTime is true.
func timeIn(v reflect.Value) *time.Time { return (*time.Time)(v.Addr().UnsafePointer()) }

// keyText returns the step to an entry.
func keyText(key reflect.Value) ([]byte, error) {
	if key.Kind() == reflect.String {
		return []byte(key.String()), nil
	}
	return json.Marshal(key.Interface())
}

// parseKey reverses keyText.
func parseKey(text []byte, t reflect.Type) (reflect.Value, error) {
	if t.Kind() == reflect.String {
		return reflect.ValueOf(string(text)).Convert(t), nil
	}
	return parse(text, t)
}

// parse returns an addressable value.
func parse(text []byte, t reflect.Type) (reflect.Value, error) {
	v := reflect.New(t)
	if v.Elem().CanInt() && t.PkgPath() == "" { // the commonest in a row
		n, err := strconv.ParseInt(string(text), 10, t.Bits())
		v.Elem().SetInt(n)
		return v.Elem(), err
	}
	return v.Elem(), json.Unmarshal(text, v.Interface())
}
