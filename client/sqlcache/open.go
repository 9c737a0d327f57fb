package sqlcache

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
	"github.com/leasecache/leasecache/client/sqlcache/internal/sqldriver"
)

// Open is sql.Open for a database whose queries are cached, as Connector describes. driverName is "pgx", or "postgres" for lib/pq, and the program
// imports that driver as before:
//
//	db, err := sqlcache.Open(c, "pgx", dsn, sqlcache.Options{})
//
// It does not connect. Another driver, a nil client or a negative option is an error that wraps client.ErrInvalid.
func Open(c *client.Client, driverName, dsn string, o Options) (*sql.DB, error) {
	d, err := sqldriver.NewDriver(c, driverName, connector.Options(o))
	if err != nil {
		return nil, err
	}
	cached, err := d.Connector(dsn)
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(cached), nil
}

var registering sync.Mutex

// Register registers a caching driver, for a framework that accepts only the name of a driver. Afterwards, sql.Open with name does
// what Open does:
//
//	err := sqlcache.Register("cached", c, "pgx", sqlcache.Options{})
//
// A framework that chooses its dialect by the name must be told that this one means PostgreSQL. Register has the errors of Open, and also fails if
// the name is taken. A tracer may take the name too, because sql.DB.Driver of such a pool returns the caching driver.
func Register(name string, c *client.Client, driverName string, o Options) error {
	d, err := sqldriver.NewDriver(c, driverName, connector.Options(o))
	if err != nil {
		return err
	}
	registering.Lock()
	defer registering.Unlock()
	if slices.Contains(sql.Drivers(), name) {
		return fmt.Errorf("%w: a driver with the name %q is already registered", client.ErrInvalid, name)
	}
	sql.Register(strings.Clone(name), d)
	return nil
}
