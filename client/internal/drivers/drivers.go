// Package drivers looks at the drivers of package sql by reflection, also below wrappers. It must not import them, or each
// program would link them all.
package drivers

import (
	"database/sql/driver"
	"reflect"
	"regexp"

	"github.com/leasecache/leasecache/client/internal/pgxprivate"
)

var pgxPackage = regexp.MustCompile(`^github\.com/jackc/pgx/v\d+/stdlib$`)

// IsPgx reports whether a package is pgx's driver.
func IsPgx(path string) bool { return pgxPackage.MatchString(path) }

// IsSupported reports whether a package is pgx's driver or lib/pq.
func IsSupported(path string) bool { return path == "github.com/lib/pq" || IsPgx(path) }

// Walk visits a connection, a connector or a driver, and what it wraps.
func Walk(outer any, visit func(reflect.Value) (descend bool)) {
	walk(reflect.ValueOf(outer), 0, visit)
}

func walk(v reflect.Value, depth int, visit func(reflect.Value) (descend bool)) {
	const maxDepth = 8
	driverType := reflect.TypeFor[driver.Driver]()
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if !v.IsValid() || depth == maxDepth || !visit(v) || v.Kind() != reflect.Struct {
		return
	}
	for field, value := range v.Fields() {
		wraps := field.Type.Implements(reflect.TypeFor[driver.Conn]()) || field.Type.Implements(reflect.TypeFor[driver.Connector]())
		wraps = wraps || reflect.PointerTo(v.Type()).Implements(driverType) && field.Type.Implements(driverType)
		if wraps || field.Anonymous && field.Type.PkgPath() != "sync" {
			walk(value, depth+1, visit)
		}
	}
}

// SendsAtOnce is track.Conn.SendsAtOnce for a driver's connection. That holds for pgx, except in its mode describe_exec.
func SendsAtOnce(conn any) bool {
	switch pgxMode(conn) {
	case "cache statement", "cache describe", "exec", "simple protocol":
		return true
	}
	return false
}

// CachesStatements reports whether a driver's connection prepares a statement only at its first use. That is pgx's default.
func CachesStatements(conn any) bool { return pgxMode(conn) == "cache statement" }

// pgxMode returns the name of a connection's default mode, or "" for another driver or a mode that cannot work.
func pgxMode(conn any) (name string) {
	Walk(conn, func(layer reflect.Value) bool {
		if !IsPgx(layer.Type().PkgPath()) || layer.Type().Name() != "Conn" {
			return true
		}
		name = pgxprivate.QueryMode(layer)
		return false
	})
	return name
}
