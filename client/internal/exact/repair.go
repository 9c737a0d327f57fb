package exact

import (
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// maxDepth is that of package json.
const maxDepth = 10_000

var errDamaged = errors.New("the repairs of an exact value do not fit it")

// Repair applies the result of Diff to a pointer to the decoded value. Its time and memory are proportional to the length of the repairs.
func Repair(value any, repairs []byte) error {
	r := reader{rest: repairs}
	r.value(reflect.ValueOf(value).Elem(), r.op(), 0)
	if len(r.rest) > 0 {
		r.fail(errDamaged)
	}
	return r.err
}

// reader has no more bytes after its first error.
type reader struct {
	rest []byte
	err  error

	zoneName []byte // of the last time, because most in a value have the same
	zone     *time.Location
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.rest = nil
}

// fits fails unless a condition holds, and reports whether to go on.
func (r *reader) fits(condition bool) bool {
	if !condition {
		r.fail(errDamaged)
	}
	return r.err == nil
}

// succeeds is fits for an error.
func (r *reader) succeeds(err error) bool {
	if err != nil {
		r.fail(err)
	}
	return r.err == nil
}

func (r *reader) take(n uint64) (taken []byte) {
	if r.fits(n <= uint64(len(r.rest))) {
		taken, r.rest = r.rest[:n], r.rest[n:]
	}
	return taken
}

func (r *reader) op() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return end
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if r.fits(size > 0) {
		r.rest = r.rest[size:]
	}
	return n
}

func (r *reader) text() []byte { return r.take(r.number()) }

// value applies a repair, whose first byte is op, to an addressable value.
func (r *reader) value(v reflect.Value, op byte, depth int) {
	switch kind := v.Kind(); {
	case op == end, !r.fits(depth < maxDepth):
	case kind == reflect.Interface && op == setType:
		r.retype(v, depth)
	case kind == reflect.Interface && !v.IsNil():
		held := typeinfo.Addressable(v.Elem())
		r.value(held, op, depth+1)
		v.Set(held)
	case kind == reflect.Pointer && !v.IsNil():
		r.value(v.Elem(), op, depth+1)
	case op == enter:
		for ; op == enter; op = r.op() {
			r.part(v, depth+1)
		}
		r.fits(op == end)
	case op == setNil && (kind == reflect.Slice || kind == reflect.Map):
		v.SetZero()
	case op == setEmpty && kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	case op == setEmpty && kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case (op == setZone || op == setOffset) && kind == reflect.Struct && layoutOf(v.Type()).isTime:
		r.moveToZone(timeIn(v), op)
	default:
		r.fail(errDamaged)
	}
}

// part reads which field, element or entry of v comes next, and applies its repair.
func (r *reader) part(v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Struct:
		l, name := layoutOf(v.Type()), r.text()
		i := slices.IndexFunc(l.fields, func(f field) bool { return f.name == string(name) })
		if r.fits(i >= 0) {
			r.value(typeinfo.Exposed(v.Field(l.fields[i].index)), r.op(), depth)
		}
	case reflect.Slice, reflect.Array:
		if i := r.number(); r.fits(i < uint64(v.Len())) {
			r.value(v.Index(int(i)), r.op(), depth)
		}
	case reflect.Map:
		r.entry(v, depth)
	default:
		r.fail(errDamaged)
	}
}

func (r *reader) entry(m reflect.Value, depth int) {
	key, err := parseKey(r.text(), m.Type().Key())
	if !r.succeeds(err) || !r.fits(key.Comparable() && m.MapIndex(key).IsValid()) {
		return
	}
	value, op := typeinfo.Addressable(m.MapIndex(key)), r.op()
	if op == setLocalKey && isTime(key.Type()) {
		m.SetMapIndex(key, reflect.Value{})
		*timeIn(key) = timeIn(key).Local()
		op = r.op()
	}
	r.value(value, op, depth)
	m.SetMapIndex(key, value)
}

func (r *reader) retype(v reflect.Value, depth int) {
	id, text := r.take(8), r.text()
	if r.err != nil {
		return
	}
	t, err := typeOf(binary.BigEndian.Uint64(id))
	if !r.succeeds(err) || !r.fits(t.AssignableTo(v.Type())) {
		return
	}
	if held, err := parse(text, t); r.succeeds(err) {
		r.value(held, r.op(), depth+1)
		v.Set(held)
	}
}
