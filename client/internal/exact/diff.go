package exact

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/leasecache/leasecache/client/internal/compare"
	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// Diff returns the repairs that turn a decoded value back into the original. It gets pointers to both, between which compare.Values
// has found no loss. It leaves out the fields with the allowed names. The result is empty if the JSON needs no repair, and the error
// names a place that cannot have one.
func Diff(was, is any, allowed []string) (repairs []byte, _ error) {
	d := differ{allowed: allowed}
	if err := d.value(reflect.ValueOf(was).Elem(), reflect.ValueOf(is).Elem()); err != nil {
		return nil, fmt.Errorf("value%w", err)
	}
	return d.out, nil
}

// differ is the state of one Diff. The text of its errors continues the name of a place.
type differ struct {
	out     []byte
	allowed []string
	seen    map[visit]bool // ends cycles
}

type visit struct {
	is unsafe.Pointer
	t  reflect.Type
}

// value appends the repair of an addressable value, if it needs one.
func (d *differ) value(was, is reflect.Value) error {
	switch was.Kind() {
	case reflect.Pointer:
		if was.IsNil() || is.IsNil() || typeinfo.MayCycle(is.Type()) && d.hasSeen(is) {
			return nil
		}
		return d.value(was.Elem(), is.Elem())
	case reflect.Interface:
		return d.dynamic(was, is)
	case reflect.Struct:
		return d.fields(was, is)
	case reflect.Array:
		return d.elements(was, is)
	case reflect.Slice, reflect.Map:
		return d.collection(was, is)
	}
	return nil
}

func (d *differ) hasSeen(is reflect.Value) bool {
	if d.seen == nil {
		d.seen = make(map[visit]bool)
	}
	v := visit{is.UnsafePointer(), is.Type()}
	seen := d.seen[v]
	d.seen[v] = true
	return seen
}

func (d *differ) collection(was, is reflect.Value) error {
	switch {
	case was.IsNil() && !is.IsNil(): // raw JSON returns as null
		d.out = append(d.out, setNil)
	case was.Len() == 0 && !was.IsNil() && is.IsNil():
		d.out = append(d.out, setEmpty)
	case was.Len() == 0, was.Len() != is.Len():
	case was.Kind() == reflect.Slice:
		return d.elements(was, is)
	case !d.hasSeen(is):
		return d.entries(was, is)
	}
	return nil
}

// part appends the repair of a value whose step begins at start, or removes that step.
func (d *differ) part(start int, was, is reflect.Value) error {
	before := len(d.out)
	err := d.value(was, is)
	if len(d.out) == before {
		d.out = d.out[:start]
	}
	return err
}

// endParts ends the parts that begin at start, if there are any.
func (d *differ) endParts(start int) {
	if len(d.out) > start {
		d.out = append(d.out, end)
	}
}

func appendText[T string | []byte](b []byte, text T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func (d *differ) fields(was, is reflect.Value) error {
	l := layoutOf(was.Type())
	if l.isTime {
		d.out = appendZone(d.out, *timeIn(was), *timeIn(is))
		return nil
	}
	for _, i := range l.unknown {
		if was.Field(i).Len() > is.Field(i).Len() {
			return errors.New(" has unknown fields or extensions, which need the codec that cache.Codec shows")
		}
	}
	defer d.endParts(len(d.out))
	for _, f := range l.fields {
		if slices.Contains(d.allowed, f.name) {
			continue
		}
		start := len(d.out)
		d.out = appendText(append(d.out, enter), f.name)
		if err := d.part(start, typeinfo.Exposed(was.Field(f.index)), typeinfo.Exposed(is.Field(f.index))); err != nil {
			return fmt.Errorf(".%s%w", f.name, err)
		}
	}
	return nil
}

func (d *differ) elements(was, is reflect.Value) error {
	if isScalar(was.Type().Elem()) {
		return nil
	}
	defer d.endParts(len(d.out))
	for i := range was.Len() {
		start := len(d.out)
		d.out = binary.AppendUvarint(append(d.out, enter), uint64(i))
		if err := d.part(start, was.Index(i), is.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

// entries sorts its repairs, because a part of another value counts as changed if its bytes have.
func (d *differ) entries(was, is reflect.Value) error {
	if t := was.Type(); isScalar(t.Elem()) && !isTime(t.Key()) {
		return nil
	}
	start := len(d.out)
	var all [][]byte
	for key, value := range was.Seq2() {
		if err := d.entry(key, value, is); err != nil {
			return err
		}
		if len(d.out) == start {
			continue
		}
		text, err := keyText(key)
		if err != nil {
			return errKey
		}
		all = append(all, append(appendText([]byte{enter}, text), d.out[start:]...))
		d.out = d.out[:start]
	}
	slices.SortFunc(all, bytes.Compare)
	d.out = append(d.out, bytes.Join(all, nil)...)
	d.endParts(start)
	return nil
}

var errKey = errors.New(" has keys that change their zone or form")

// entry appends the repair of one entry of a map, whose key may have been decoded in another form.
func (d *differ) entry(key, was, decoded reflect.Value) error {
	isLocal := false
	if isTime(key.Type()) {
		key = typeinfo.Addressable(key)
		*timeIn(key) = timeIn(key).Round(0)
		isLocal = timeIn(key).Location() == time.Local
	}
	if is := decoded.MapIndex(key); is.IsValid() {
		return d.value(typeinfo.Addressable(was), typeinfo.Addressable(is))
	}
	if isTime(key.Type()) && !isLocal { // a lookup needs the very location, and a reader can have only Local and UTC
		return errKey
	}
	text, err := keyText(key)
	if err == nil {
		key, err = parseKey(text, key.Type())
	}
	if err != nil || !decoded.MapIndex(key).IsValid() {
		return errKey
	}
	if !isLocal {
		return d.value(typeinfo.Addressable(was), typeinfo.Addressable(decoded.MapIndex(key)))
	}
	d.out = append(d.out, setLocalKey)
	return d.valueOrEnd(typeinfo.Addressable(was), typeinfo.Addressable(decoded.MapIndex(key)))
}

func (d *differ) valueOrEnd(was, is reflect.Value) error {
	start := len(d.out)
	err := d.value(was, is)
	if len(d.out) == start {
		d.out = append(d.out, end)
	}
	return err
}

func (d *differ) dynamic(was, is reflect.Value) error {
	switch {
	case was.IsNil():
		return nil
	case !is.IsNil() && was.Elem().Type() == is.Elem().Type():
		return d.value(typeinfo.Addressable(was.Elem()), typeinfo.Addressable(is.Elem()))
	case !compare.SameJSON(was.Interface(), is.Interface()): // a type around it hides this value, and says that it does not count
		return nil
	}
	t := was.Elem().Type()
	text, err := json.Marshal(was.Interface())
	if err != nil {
		return fmt.Errorf(": %w", err)
	}
	decoded, err := parse(text, t)
	if err != nil {
		return fmt.Errorf(": %w", err)
	}
	d.out = appendText(binary.BigEndian.AppendUint64(append(d.out, setType), idOf(t)), text)
	return d.valueOrEnd(typeinfo.Addressable(was.Elem()), decoded)
}
