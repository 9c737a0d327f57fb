// Package sqldriver is the driver of sqlcache.Connector. It applies the rules of package connector to the connections of
// another driver of database/sql.
package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// pool is the driver.Connector of one sql.DB.
type pool struct {
	inner   driver.Connector
	driver  driver.Driver // that it shows
	client  *client.Client
	options connector.Options
	rules   *connector.Connector

	derivations, barriers *sql.DB
	isShared              bool // see takesFromPool

	scansColumns atomic.Pointer[bool] // whether the driver's rows are a driver.RowsColumnScanner; nil before the first query
}

// New returns the connector of sqlcache.Connector.
func New(c *client.Client, inner driver.Connector, o connector.Options) driver.Connector {
	if inner == nil || o.Check(c) != nil {
		return invalid{}
	}
	p := &pool{inner: inner, driver: inner.Driver(), client: c, options: o, isShared: takesFromPool(inner)}
	p.derivations, p.barriers = p.openOwn(), p.openOwn()
	p.rules = connector.New(c, connector.OwnPools{
		Derivations: track.SQLPool(p.derivations),
		Barriers:    track.SQLPool(p.barriers),
		WithBackend: p.withBackend,
		Shared:      p.isShared,
	}, o)
	return p
}

func (p *pool) openOwn() *sql.DB {
	own := sql.OpenDB(struct{ driver.Connector }{p.inner}) // without its method Close
	own.SetMaxOpenConns(1)
	own.SetConnMaxLifetime(track.ConnectionLife)
	if p.isShared {
		own.SetMaxIdleConns(0)
	}
	return own
}

func (p *pool) withBackend(ctx context.Context, use func(connector.Backend) error) error {
	own, err := p.derivations.Conn(ctx)
	if err != nil {
		return err
	}
	defer own.Close()
	return own.Raw(func(inner any) error { return use(backend{&conn{pool: p, inner: inner.(driverConn)}}) })
}

func (p *pool) Driver() driver.Driver { return p.driver }

func (p *pool) Connect(ctx context.Context) (driver.Conn, error) {
	p.rules.ExpectConn()
	inner, err := p.inner.Connect(ctx)
	if err != nil {
		scope.Of(ctx).UncachePage() // its handler may show something else in place of the rows
		return nil, err
	}
	modern, ok := inner.(driverConn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("%w: sqlcache.Connector needs pgx's stdlib or lib/pq, but has got a %T", client.ErrInvalid, inner), inner.Close())
	}
	c := &conn{pool: p, inner: modern, layers: layersOf(inner)}
	traits := connector.Traits{Name: c.name, Hooked: c.hooked, Opaque: c.unknown != nil && !p.options.TransparentWrappers, CanScan: c.canScan}
	if p.isShared {
		traits.Physical = c.physical()
	}
	c.rules = p.rules.NewConn(backend{c}, traits)
	if err := c.rules.Reset(ctx); err != nil {
		_ = inner.Close() // it is broken
		return nil, err
	}
	if p.scansColumns.Load() == nil { // the server has rejected the connector's question
		_ = backend{c}.QueryOnce(ctx, "SELECT 1", []any{new(sql.NullInt64)}) // the program's statement will meet that error too
	}
	if traits.Opaque { // the program is correct, so even a strict client goes on
		_ = hook.Of(p.client).Warnings.Warn(warning.Wrapper, "", fmt.Errorf("its type is %v", c.unknown))
	}
	return c, nil
}

// Close ends the connector and closes its own pools. sql.DB.Close calls it.
func (p *pool) Close() error {
	p.rules.Close()
	err := errors.Join(p.derivations.Close(), p.barriers.Close())
	if closer, ok := p.inner.(io.Closer); ok {
		err = errors.Join(err, closer.Close())
	}
	return err
}

// invalid is the connector, and the driver, for invalid arguments.
type invalid struct{}

var errInvalid = fmt.Errorf("%w: sqlcache.Connector needs a client and a connector, and no option may be negative", client.ErrInvalid)

func (invalid) Connect(context.Context) (driver.Conn, error) { return nil, errInvalid }
func (invalid) Open(string) (driver.Conn, error)             { return nil, errInvalid }
func (invalid) Driver() driver.Driver                        { return invalid{} }
