package connector

import (
	"bytes"
	"cmp"
	"database/sql/driver"
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/reserved"
)

// A result is stored as its columns, the number of its rows, and their values, each behind a tag. Numbers are varints, and a text follows its
// length. A change of this format needs another one in drivers.

const (
	tagNull = iota
	tagInteger
	tagFloat
	tagBool
	tagText
	tagBytes
	tagNilBytes
	tagTime      // with the name of its location
	tagFixedTime // with the name and offset of its zone
)

var scanTypes = []reflect.Type{
	reflect.TypeFor[any](), reflect.TypeFor[string](), reflect.TypeFor[[]byte](), reflect.TypeFor[bool](), reflect.TypeFor[time.Time](),
	reflect.TypeFor[int16](), reflect.TypeFor[int32](), reflect.TypeFor[int64](), reflect.TypeFor[float32](), reflect.TypeFor[float64](),
}

// encode turns the columns and rows of a result into a cached value. It returns false for a result that would not come back exactly.
func encode(all []Column, rows [][]driver.Value) (_ []byte, ok bool) {
	var w writer
	w.number(int64(len(all)))
	for _, c := range all {
		t := c.SQL
		scanType := slices.Index(scanTypes, cmp.Or(t.ScanType, scanTypes[0]))
		w.failed = w.failed || scanType < 0
		w.text(c.Name)
		w.text(c.Meta)
		w.number(int64(scanType), t.Length, t.Precision, t.Scale)
		w.flag(t.Nullable, t.HasLength, t.HasPrecision, t.HasNullable)
	}
	w.number(int64(len(rows)))
	for _, row := range rows {
		for _, v := range row {
			w.value(v)
		}
	}
	return w.bytes, !w.failed
}

// decode reads a cached result from a value with its parts. It returns nil if the value is no result.
func decode(flags uint32, data []byte) *result {
	list, _, data := reserved.SplitParts(flags, data)
	r := reader{stored: string(data), rest: data, failed: list == nil}
	all := make([]Column, r.below(len(data)+1))
	for i := range all {
		all[i] = Column{Name: r.text(), Meta: r.text(), SQL: SQLColumnType{
			ScanType: scanTypes[r.below(len(scanTypes))], Length: r.number(), Precision: r.number(), Scale: r.number(),
			Nullable: r.flag(), HasLength: r.flag(), HasPrecision: r.flag(), HasNullable: r.flag(),
		}}
	}
	left := r.below(maxResult)
	if int64(left)*int64(len(all)) > int64(len(r.rest)) {
		return nil
	}
	values := make([]driver.Value, left*len(all))
	for i := range values {
		values[i] = r.value()
	}
	if r.failed || len(r.rest) > 0 {
		return nil
	}
	return newResult(r.stored, all, left, values)
}

type writer struct {
	bytes  []byte
	failed bool
}

func (w *writer) number(all ...int64) {
	for _, n := range all {
		w.bytes = binary.AppendVarint(w.bytes, n)
	}
}

func (w *writer) flag(all ...bool) {
	for _, set := range all {
		if set {
			w.number(1)
		} else {
			w.number(0)
		}
	}
}

func (w *writer) text(s string) {
	w.number(int64(len(s)))
	w.bytes = append(w.bytes, s...)
}

func (w *writer) value(v driver.Value) {
	switch v := v.(type) {
	case nil:
		w.number(tagNull)
	case int64:
		w.number(tagInteger, v)
	case float64:
		w.number(tagFloat, int64(math.Float64bits(v)))
	case bool:
		w.number(tagBool)
		w.flag(v)
	case string:
		w.number(tagText)
		w.text(v)
	case []byte:
		if v == nil {
			w.number(tagNilBytes)
			return
		}
		w.number(tagBytes)
		w.text(string(v))
	case time.Time:
		w.time(v)
	default:
		w.failed = true
	}
}

func (w *writer) time(t time.Time) {
	name := t.Location().String()
	if t.Location() == time.Local {
		name = "Local" // with TZ set, it has that name
	}
	zone, offset := t.Zone()
	if named := location(name); named != nil {
		namedZone, namedOffset := t.In(named).Zone()
		w.failed = w.failed || namedZone != zone || namedOffset != offset
		w.number(tagTime, t.Unix(), int64(t.Nanosecond()))
	} else {
		w.failed = w.failed || name != zone
		w.number(tagFixedTime, t.Unix(), int64(t.Nanosecond()), int64(offset))
	}
	w.text(name)
}

var locations sync.Map // by name. Loading one reads a file

// location returns the time zone with a name, or nil if there is none.
func location(name string) *time.Location {
	if known, ok := locations.Load(name); ok {
		return known.(*time.Location)
	}
	found, err := time.LoadLocation(name)
	if err != nil || name == "" {
		return nil
	}
	locations.Store(name, found)
	return found
}

// reader returns nonsense once it has failed.
type reader struct {
	stored string // a copy of all bytes, which the names of the columns share
	rest   []byte
	failed bool
}

func (r *reader) number() int64 {
	n, size := binary.Varint(r.rest)
	r.rest, r.failed = r.rest[max(size, 0):], r.failed || size <= 0
	return n
}

func (r *reader) below(limit int) int {
	n := r.number()
	if n < 0 || n >= int64(limit) {
		n, r.failed = 0, true
	}
	return int(n)
}

func (r *reader) flag() bool { return r.below(2) == 1 }

func (r *reader) bytes() (b []byte) {
	n := r.below(math.MaxInt32)
	if n > len(r.rest) {
		n, r.failed = 0, true
	}
	b, r.rest = r.rest[:n:n], r.rest[n:]
	return b
}

func (r *reader) text() string {
	length := len(r.bytes())
	end := len(r.stored) - len(r.rest)
	return r.stored[end-length : end]
}

func (r *reader) value() driver.Value {
	switch r.below(tagFixedTime + 1) {
	case tagInteger:
		return r.number()
	case tagFloat:
		return math.Float64frombits(uint64(r.number()))
	case tagBool:
		return r.flag()
	case tagText:
		return string(r.bytes())
	case tagBytes:
		return bytes.Clone(r.bytes())
	case tagNilBytes:
		return []byte(nil)
	case tagTime:
		t, in := time.Unix(r.number(), r.number()), location(string(r.bytes()))
		r.failed = r.failed || in == nil
		return t.In(cmp.Or(in, time.UTC))
	case tagFixedTime:
		t, offset := time.Unix(r.number(), r.number()), r.number()
		return t.In(time.FixedZone(string(r.bytes()), int(offset)))
	}
	return nil
}
