package rules

import (
	"database/sql/driver"
	"encoding"
	"reflect"
)

// Arguments returns the parameters of a statement for an id: the fields of a struct in their order, or else the id itself. A struct
// that can convert itself does so, unless the statement takes several arguments. It may have that method from an embedded UUID.
func Arguments(id any, several bool) []any {
	switch id.(type) {
	case driver.Valuer, encoding.TextMarshaler:
		if !several {
			return []any{id}
		}
	}
	value := reflect.ValueOf(id)
	if value.Kind() != reflect.Struct {
		return []any{id}
	}
	var fields []any
	for i := range value.NumField() {
		field := value.Field(i)
		if !field.CanInterface() {
			return []any{id} // the driver knows the type, or names it in its error
		}
		fields = append(fields, field.Interface())
	}
	return fields
}
