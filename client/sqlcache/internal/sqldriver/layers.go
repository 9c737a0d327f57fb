package sqldriver

import (
	"cmp"
	"database/sql/driver"
	"reflect"
	"regexp"
	"weak"

	"github.com/leasecache/leasecache/client/internal/drivers"
	"github.com/leasecache/leasecache/client/internal/pgxprivate"
)

// A hit never reaches the layers below the connector. So they must not decide what a statement returns:
//
//	1: a wrapper sets each caller's search path. 2: A fills a key. 3: B gets the rows of A's tenant.

// tracers matches the packages whose wrappers only observe.
var tracers = regexp.MustCompile(`^(github\.com/(XSAM/otelsql|uptrace/opentelemetry-go-extra/otelsql|simukti/sqldb-logger|signalfx/splunk-otel-go/.*/splunksql)` +
	`|go\.nhat\.io/otelsql|contrib\.go\.opencensus\.io/integrations/ocsql|go\.elastic\.co/apm/module/apmsql` +
	`|(github\.com|gopkg\.in)/DataDog/dd-trace-go(\.v1)?/contrib/database/sql)(/v\d+)?$`)

// layers is what reflection shows of a connection of the inner connector.
type layers struct {
	name     string        // for keys
	driver   reflect.Value // the struct of the driver's connection; zero if it was not found
	unknown  reflect.Type  // the first layer that is neither a driver nor a tracer, or nil
	hooked   bool          // the session may change at each reset
	ownPings bool          // the program decides when pgx pings
	types    *typeMap      // nil unless the driver is pgx
}

func layersOf(conn driver.Conn) (l layers) {
	l.name = reflect.TypeOf(conn).String()
	drivers.Walk(conn, func(layer reflect.Value) (descend bool) {
		switch path := layer.Type().PkgPath(); {
		case drivers.IsSupported(path):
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
	case l.isPgx():
		l.hooked, l.types = pgxprivate.HasResetHook(l.driver), typeMapOf(l.driver)
		l.ownPings = pgxprivate.HasPingHook(l.driver)
		l.name += l.types.zones()
	case l.name != "*pq.conn": // the same tracer may wrap both drivers, whose values differ
		l.name += " pq"
	}
	return l
}

func (l *layers) isPgx() bool { return l.driver.IsValid() && drivers.IsPgx(l.driver.Type().PkgPath()) }

// physical identifies the *pgx.Conn below a connection. It is zero for other drivers.
func (l *layers) physical() (id weak.Pointer[byte]) {
	if l.isPgx() {
		id = pgxprivate.Identity(l.driver)
	}
	return id
}

// unprepared returns the argument with which pgx sends a new text in one round trip, or nil. lib/pq
// needs no such argument.
func (l *layers) unprepared() []driver.NamedValue {
	if l.types == nil || l.unknown != nil {
		return nil
	}
	if mode := pgxprivate.ExecMode(l.driver); mode != nil {
		return []driver.NamedValue{{Ordinal: 1, Value: mode}}
	}
	return nil
}

// takesFromPool reports whether a connector is from stdlib.GetPoolConnector. An idle connection of ours
// would then be missing from the program's pool.
func takesFromPool(c driver.Connector) (pooled bool) {
	drivers.Walk(c, func(layer reflect.Value) bool {
		pooled = pooled || pgxprivate.HoldsPool(layer)
		return true
	})
	return pooled
}
