// Package columns decides which field of a value gets which column of a row, for sqlfence.RowTo.
package columns

import (
	"database/sql"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// Layout has the fields of one type.
type Layout struct {
	of       reflect.Type
	fields   []Field
	pointers []path // to structs with fields, the outermost first

	mu       sync.Mutex
	assigned map[string][]Field // by the names of the columns
}

// Field takes one column.
type Field struct {
	path
	// HasScanner means that the field is a sql.Scanner, or points to one.
	HasScanner bool

	name, tag string
}

// path has the indexes that lead through embedded structs. It is empty for the value itself.
type path []int

// In returns the field of a value that has passed Layout.Allocate.
func (p path) In(value reflect.Value) reflect.Value {
	for _, i := range p {
		value = reflect.Indirect(value).Field(i)
	}
	return value
}

var layouts sync.Map // by reflect.Type

// LayoutOf examines each type once.
func LayoutOf(t reflect.Type) *Layout {
	known, ok := layouts.Load(t)
	if !ok {
		l := &Layout{of: t, assigned: make(map[string][]Field)}
		l.add(Field{}, t, nil)
		known, _ = layouts.LoadOrStore(t, l)
	}
	return known.(*Layout)
}

// add adds a field, or the fields of its struct. It takes the structs around it, so that one which embeds a pointer to its own type
// comes to an end.
func (l *Layout) add(f Field, t reflect.Type, outer []reflect.Type) {
	content := typeinfo.Pointee(t)
	if !hasColumns(content) || slices.Contains(outer, content) {
		l.addColumn(f, t)
		return
	}
	if t.Kind() == reflect.Pointer {
		l.pointers = append(l.pointers, f.path)
	}
	for field := range content.Fields() {
		tag, _, _ := strings.Cut(field.Tag.Get("db"), ",")
		inner := Field{path: slices.Concat(f.path, field.Index), name: field.Name, tag: tag}
		switch {
		case field.Tag.Get("db") == "-":
		case field.Anonymous && (field.IsExported() || hasColumns(field.Type)):
			l.add(inner, field.Type, append(outer, content))
		case field.IsExported():
			l.addColumn(inner, field.Type)
		}
	}
}

func (l *Layout) addColumn(f Field, t reflect.Type) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	f.HasScanner = isScanner(t)
	l.fields = append(l.fields, f)
}

// hasColumns reports whether a type is a struct whose fields take the columns.
func hasColumns(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !t.ConvertibleTo(reflect.TypeFor[time.Time]()) && !isScanner(t)
}

func isScanner(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[sql.Scanner]())
}

// Allocate gives a new value the structs that hold its fields.
func (l *Layout) Allocate(value reflect.Value) {
	for _, p := range l.pointers {
		pointer := p.In(value)
		pointer.Set(reflect.New(pointer.Type().Elem()))
	}
}
