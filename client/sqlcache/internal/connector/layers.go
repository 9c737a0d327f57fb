package connector

import (
	"cmp"
	"database/sql/driver"
	"fmt"
	"reflect"
	"regexp"
)

// A hit never reaches the layers below the connector. So they must not decide what a statement returns:
//
//	1: a wrapper sets each caller's search path. 2: A fills a key. 3: B gets the rows of A's tenant.

var (
	pgxPackage = regexp.MustCompile(`^github\.com/jackc/pgx/v\d+/stdlib$`)
	// tracers matches the packages whose wrappers only observe.
	tracers = regexp.MustCompile(`^(github\.com/(XSAM/otelsql|uptrace/opentelemetry-go-extra/otelsql|simukti/sqldb-logger|signalfx/splunk-otel-go/.*/splunksql)` +
		`|go\.nhat\.io/otelsql|contrib\.go\.opencensus\.io/integrations/ocsql|go\.elastic\.co/apm/module/apmsql` +
		`|(github\.com|gopkg\.in)/DataDog/dd-trace-go(\.v1)?/contrib/database/sql)(/v\d+)?$`)
)

func isDriver(path string) bool { return path == "github.com/lib/pq" || pgxPackage.MatchString(path) }

// layers is what reflection shows of a connection of the inner connector.
type layers struct {
	name    string        // for keys
	driver  reflect.Value // the struct of the driver's connection; zero if it was not found
	unknown reflect.Type  // the first layer that is neither a driver nor a tracer, or nil
	hooked  bool          // the session may change at each reset
	types   *typeMap      // nil unless the driver is pgx
}

func layersOf(conn driver.Conn) (l layers) {
	l.name = reflect.TypeOf(conn).String()
	walk(reflect.ValueOf(conn), 0, func(layer reflect.Value) (descend bool) {
		switch path := layer.Type().PkgPath(); {
		case isDriver(path):
			l.driver = layer
			return false
		case path != "" && !tracers.MatchString(path): // a struct without a name has no methods of its own
			l.unknown = cmp.Or(l.unknown, layer.Type())
		}
		return true
	})
	switch {
	case !l.driver.IsValid():
		l.unknown, l.hooked = cmp.Or(l.unknown, reflect.TypeOf(conn)), true
	case pgxPackage.MatchString(l.driver.Type().PkgPath()):
		l.hooked, l.types = hasResetHook(l.driver), typeMapOf(l.driver)
	case l.name != "*pq.conn": // the same tracer may wrap both drivers, whose values differ
		l.name += " pq"
	}
	return l
}

// opacity returns why nothing can be cached on the connection, or nil.
func (c *conn) opacity() error {
	if c.unknown == nil || c.connector.options.TransparentWrappers {
		return nil
	}
	return fmt.Errorf("its type is %v", c.unknown)
}

// walk visits a connection, a connector or a driver, and what it wraps.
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
