package connector

import (
	"database/sql/driver"
	"reflect"
	"runtime"
	"strings"
)

// pgx offers no way to ask for these two things, and this package must not import it.

// hasResetHook reports whether pgx calls a function of the program before each use of a connection, which may set a tenant's search path there.
func hasResetHook(c driver.Conn) bool {
	conn := find(reflect.ValueOf(c), "stdlib.Conn", 0)
	if !conn.IsValid() {
		return false
	}
	hook := conn.FieldByName("resetSessionFunc")
	if hook.Kind() != reflect.Func || hook.IsNil() {
		return hook.Kind() != reflect.Func
	}
	file, _ := runtime.FuncForPC(hook.Pointer()).FileLine(hook.Pointer())
	return !strings.HasSuffix(file, "/stdlib/sql.go")
}

// takesFromPool reports whether a connector is from stdlib.GetPoolConnector. An idle connection would then be missing in the program's pool.
func takesFromPool(c driver.Connector) bool {
	connector := find(reflect.ValueOf(c), "stdlib.connector", 0)
	if !connector.IsValid() {
		return false
	}
	pool := connector.FieldByName("pool")
	return pool.IsValid() && !pool.IsZero()
}

// find returns the struct of a type, also inside the wrappers of tracing libraries, or the zero Value.
func find(v reflect.Value, name string, depth int) reflect.Value {
	const maxDepth = 6
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct || depth == maxDepth {
		return reflect.Value{}
	}
	if v.Type().String() == name {
		return v
	}
	for field, value := range v.Fields() {
		if !field.Anonymous && !field.Type.Implements(reflect.TypeFor[driver.Conn]()) && !field.Type.Implements(reflect.TypeFor[driver.Connector]()) {
			continue
		}
		if found := find(value, name, depth+1); found.IsValid() {
			return found
		}
	}
	return reflect.Value{}
}
