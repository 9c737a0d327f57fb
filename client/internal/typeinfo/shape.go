package typeinfo

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Shape describes what a codec sees of a type: a line for each struct in it. The names of types do not count, unless they
// decode themselves. The codec's name is that of its tags, and empty for the program's own.
//
// Stored values have hashes of the result.
func Shape(t reflect.Type, codec string) string {
	var structs []reflect.Type
	var open []reflect.Type
	var name func(t reflect.Type) string
	name = func(t reflect.Type) (text string) {
		if slices.Contains(open, t) { // such as type tree map[string]tree
			return "..."
		}
		open = append(open, t)
		defer func() { open = open[:len(open)-1] }()
		if isNamedInShape(t) {
			text = t.Name() + "="
		}
		switch t.Kind() {
		case reflect.Pointer:
			return text + "*" + name(t.Elem())
		case reflect.Slice:
			return text + "[]" + name(t.Elem())
		case reflect.Array:
			return fmt.Sprintf("%s[%d]%s", text, t.Len(), name(t.Elem()))
		case reflect.Map:
			return text + "map[" + name(t.Key()) + "]" + name(t.Elem())
		case reflect.Struct:
			if !slices.Contains(structs, t) {
				structs = append(structs, t)
			}
			return fmt.Sprint(text, "struct", slices.Index(structs, t))
		}
		return text + t.Kind().String()
	}
	var text strings.Builder
	text.WriteString(name(Pointee(t)))
	for i := 0; i < len(structs); i++ { // name adds to them
		text.WriteString("\n")
		for _, f := range fieldsOf(structs[i], codec) {
			if f.IsExported() || f.Anonymous {
				fmt.Fprintf(&text, "%s %t %s %q;", f.Name, f.Anonymous, name(f.Type), f.Tag)
			} else if !isNamedInShape(structs[i]) { // the inside of time.Time may change with Go
				text.WriteString(f.Name + ";")
			}
		}
	}
	return text.String()
}

// fieldsOf returns the fields of a struct. Only the program's own codec may depend on their order, and on any tag.
func fieldsOf(t reflect.Type, codec string) []reflect.StructField {
	fields := slices.Collect(t.Fields())
	if codec != "" {
		slices.SortStableFunc(fields, func(a, b reflect.StructField) int { return strings.Compare(a.Name, b.Name) })
		for i, f := range fields {
			fields[i].Tag = reflect.StructTag(f.Tag.Get(codec))
		}
	}
	return fields
}
