package pgxcache

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// Pool is a pgxpool.Pool whose queries are cached. It is safe for concurrent use. The queries that sqlc generates for pgx/v5 take
// it as their DBTX, and pgx.BeginFunc takes it too.
//
// Its methods return what those of the bare pool return. A query outside of a transaction is cached by its text and
// arguments, and a write returns once every instance of the program will read it, as [sqlcache.Connector] describes.
type Pool struct {
	bare     *pgxpool.Pool
	watcher  *watcher
	own      ownPools
	rules    *connector.Connector
	dataKey  string // in the custom data of each connection
	isHooked bool
	isClosed atomic.Bool
	// tracerAltersSessions is set once a tracer of the program has run a SET during Acquire. From then on,
	// a query's session is not known until it has acquired a connection.
	tracerAltersSessions atomic.Bool
}

var poolCount atomic.Int64

// Wrap returns a pool that caches the queries of another one, which must have been created with [Watch].
// It does not connect. Create one, and use it in place of the bare pool.
//
// The bare pool stays usable, for example by a job queue. It caches nothing, but its writes wait for the
// follower like those of the wrapper, unless their context is from [sqlcache.Eventual]. Its locks and SETs
// count too.
//
// The result opens up to two connections of its own, with the configuration of the bare pool. A pool
// without Watch, a nil argument or a negative option is an error that wraps client.ErrInvalid.
func Wrap(c *client.Client, pool *pgxpool.Pool, o sqlcache.Options) (*Pool, error) {
	if err := connector.Options(o).Check(c); err != nil {
		return nil, err
	}
	if pool == nil {
		return nil, fmt.Errorf("%w: pgxcache.Wrap needs a pool", client.ErrInvalid)
	}
	config := pool.Config()
	watcher := watcherIn(config.ConnConfig.Tracer)
	if watcher == nil {
		return nil, notWatchedError(config)
	}
	own, err := openOwnPools(pool)
	if err != nil {
		return nil, err
	}
	p := &Pool{
		bare:     pool,
		watcher:  watcher,
		own:      own,
		rules:    connector.New(c, own.forConnector(), connector.Options(o)),
		dataKey:  fmt.Sprint("leasecache.pgxcache.pool", poolCount.Add(1)),
		isHooked: hasHooks(config),
	}
	watcher.attach(p)
	return p, nil
}

// notWatchedError returns the error of Wrap for a pool that was created without Watch.
func notWatchedError(config *pgxpool.Config) error {
	line := "pgxpool.NewWithConfig(ctx, pgxcache.Watch(config))"
	if config.New2Options != nil {
		line = "pgxpool.New2(ctx, dsn, pgxcache.WatchOptions(options))"
	}
	return fmt.Errorf("%w: pgxcache.Wrap must see the statements that use the pool directly; "+
		"set your own tracer first, and then create the pool with: pool, err := %s", client.ErrInvalid, line)
}

// hasHooks reports whether a function of the program may change the session of a connection between two uses.
func hasHooks(config *pgxpool.Config) bool {
	//lint:ignore SA1019 programs still set BeforeAcquire
	return config.BeforeAcquire != nil || config.PrepareConn != nil || config.AfterRelease != nil
}

var errClosed = errors.New("leasecache: the pool of pgxcache.Wrap is closed")

// Close closes the connections that Wrap has opened, and lets further calls fail. The bare pool stays open.
func (p *Pool) Close() {
	p.isClosed.Store(true)
	p.watcher.detach(p)
	p.rules.Close()
	p.own.close()
}

// Stat returns the statistics of the bare pool. They do not include the connections that Wrap has opened.
func (p *Pool) Stat() *pgxpool.Stat { return p.bare.Stat() }

// Config returns a copy of the configuration of the bare pool.
func (p *Pool) Config() *pgxpool.Config { return p.bare.Config() }

func (p *Pool) checkOut(ctx context.Context) (*checkout, error) {
	c := &checkout{pool: p}
	_, err := c.Lend(ctx)
	return c, err
}

// Query is pgxpool.Pool.Query. A hit takes no connection, unless the pool has the hook PrepareConn, BeforeAcquire or
// AfterRelease, or its connections have registered types. A call with a query mode, result formats, the name of a
// prepared statement or a pgx.QueryRewriter of the program is not cached. Named arguments are.
func (p *Pool) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	if p.isClosed.Load() {
		return failedRows{err: errClosed}, errClosed
	}
	c := &checkout{pool: p}
	return c.query(ctx, sql, args)
}

// QueryRow is Query for the first row.
func (p *Pool) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	all, _ := p.Query(ctx, sql, args...) // they have the error
	return firstRow{all}
}

// Exec is pgxpool.Pool.Exec.
func (p *Pool) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	c, err := p.checkOut(ctx)
	if err != nil {
		return pgconn.CommandTag{}, err
	}
	defer c.release()
	return c.exec(ctx, sql, args)
}

// CopyFrom is pgxpool.Pool.CopyFrom.
func (p *Pool) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) {
	c, err := p.checkOut(ctx)
	if err != nil {
		return 0, err
	}
	defer c.release()
	return c.copyFrom(ctx, table, columns, rows)
}

// SendBatch is pgxpool.Pool.SendBatch. The queries of a batch are not cached. If it writes, Close of its results waits as a write
// does.
func (p *Pool) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	c, err := p.checkOut(ctx)
	if err != nil {
		return pgx.FailedBatchResults(b, err)
	}
	defer c.releaseUnlessOpen()
	return c.sendBatch(ctx, b)
}

// Begin is BeginTx with the default options.
func (p *Pool) Begin(ctx context.Context) (pgx.Tx, error) { return p.BeginTx(ctx, pgx.TxOptions{}) }

// BeginTx is pgxpool.Pool.BeginTx. The queries of a transaction are not cached. A call of its method Conn counts as a write.
func (p *Pool) BeginTx(ctx context.Context, o pgx.TxOptions) (pgx.Tx, error) {
	c, err := p.checkOut(ctx)
	if err != nil {
		return nil, err
	}
	t, err := c.begin(ctx, o)
	if err != nil {
		c.release()
	}
	return t, err
}

// Acquire is pgxpool.Pool.Acquire. The queries of the connection are cached too.
func (p *Pool) Acquire(ctx context.Context) (*PoolConn, error) {
	c, err := p.checkOut(ctx)
	if err != nil {
		return nil, err
	}
	c.isAcquired = true
	return &PoolConn{c}, nil
}

// AcquireFunc calls a function with an acquired connection, and then releases the connection.
func (p *Pool) AcquireFunc(ctx context.Context, use func(*PoolConn) error) error {
	conn, err := p.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	return use(conn)
}

// Ping is pgxpool.Pool.Ping.
func (p *Pool) Ping(ctx context.Context) error {
	return p.AcquireFunc(ctx, func(conn *PoolConn) error { return conn.Ping(ctx) })
}
