package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/drivers"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// Driver makes connectors from the DSNs of a registered driver.
type Driver struct {
	inner   driver.Driver
	client  *client.Client
	options connector.Options

	mu    sync.Mutex
	byDSN map[string]driver.Connector // for Open
}

// NewDriver returns a caching driver around the named one, which is pgx's or lib/pq's driver, or a wrapper of one.
func NewDriver(c *client.Client, name string, o connector.Options) (*Driver, error) {
	if err := o.Check(c); err != nil {
		return nil, err
	}
	const cure = `use "pgx" of github.com/jackc/pgx/v5/stdlib, or "postgres" of github.com/lib/pq`
	db, err := sql.Open(name, "") // package sql has no other way to find a driver
	if err != nil {
		return nil, fmt.Errorf("%w: %w; %s", client.ErrInvalid, err, cure)
	}
	defer db.Close()
	supported := false
	drivers.Walk(db.Driver(), func(layer reflect.Value) bool {
		supported = supported || drivers.IsSupported(layer.Type().PkgPath())
		return !supported
	})
	if !supported {
		return nil, fmt.Errorf("%w: sqlcache does not support the driver %q (%T); %s", client.ErrInvalid, name, db.Driver(), cure)
	}
	return &Driver{inner: db.Driver(), client: c, options: o, byDSN: make(map[string]driver.Connector)}, nil
}

// OpenConnector is what sql.Open calls for a registered name. Tracers find the driver of a name by sql.DB.Driver, so that
// must be this one. With the inner driver, their pools would send no barriers.
func (d *Driver) OpenConnector(dsn string) (driver.Connector, error) {
	k, err := d.Connector(dsn)
	if err != nil {
		return nil, err
	}
	k.(*pool).driver = d
	return k, nil
}

// Connector returns one that shows the inner driver, by whose type some frameworks choose their dialect.
func (d *Driver) Connector(dsn string) (_ driver.Connector, err error) {
	dsn = strings.Clone(dsn)
	var inner driver.Connector = dsnConnector{d.inner, dsn}
	if modern, ok := d.inner.(driver.DriverContext); ok {
		if inner, err = modern.OpenConnector(dsn); err != nil {
			return nil, err
		}
	}
	return New(d.client, inner, d.options), nil
}

// Open opens a connection, for callers that know no connectors. The connections of a DSN share one, which is never closed.
func (d *Driver) Open(dsn string) (_ driver.Conn, err error) {
	d.mu.Lock()
	if d.byDSN[dsn] == nil {
		d.byDSN[strings.Clone(dsn)], err = d.OpenConnector(dsn)
	}
	shared := d.byDSN[dsn]
	d.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return shared.Connect(context.Background())
}

type dsnConnector struct {
	driver driver.Driver
	dsn    string
}

func (c dsnConnector) Connect(context.Context) (driver.Conn, error) { return c.driver.Open(c.dsn) }
func (c dsnConnector) Driver() driver.Driver                        { return c.driver }
