package rules

import (
	"database/sql/driver"
	"encoding"
	"reflect"
)

// Arguments returns the parameters of a statement for an id: the fields of a plain struct in their order, or else the id itself.
func Arguments(id any) []any {
	switch id.(type) {
	case driver.Valuer, encoding.TextMarshaler:
		return []any{id}
	}
	value := reflect.ValueOf(id)
	if value.Kind() != reflect.Struct {
		return []any{id}
	}
	var fields []any
	for _, field := range value.Fields() {
		if !field.CanInterface() {
			return []any{id} // the driver knows the type, or names it in its error
		}
		fields = append(fields, field.Interface())
	}
	return fields
}
