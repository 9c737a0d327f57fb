package sqlcache

import (
	"context"
	"database/sql/driver"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
	"github.com/leasecache/leasecache/client/sqlcache/internal/sqldriver"
)

// Options are for Open, Register, Connector and pgxcache.Wrap, with their defaults in brackets. Postgres and pgxcache.New need none.
type Options struct {
	// WriteWait is how long a write waits until all instances will read it [250 ms].
	WriteWait time.Duration
	// TTL is how long a result is kept if its rows do not change [10 min].
	TTL time.Duration
	// TransparentWrappers declares that the wrappers between the connector and the driver change no statement, session or result. Without it, the
	// connector caches only if they are tracers that it knows, such as otelsql.
	TransparentWrappers bool
}

// Connector caches the queries of a program that uses package database/sql. Open is simpler if the program has a DSN.
// inner is the connector of pgx's stdlib or of lib/pq:
//
//	db := sql.OpenDB(sqlcache.Connector(c, inner, sqlcache.Options{}))
//
// A query outside of a transaction is cached by its text and arguments, until a row changes that it may have read. All else passes to the driver.
// A write returns once every instance of the program will read it. If the follower does not confirm that within Options.WriteWait, the write
// returns all the same, and the connectors of this client read the database meanwhile. They also do so for a moment after a lock is granted, so
// that the program reads what the last holder has written.
//
// The connector opens up to two connections of its own, which end with the sql.DB. In sql.Conn.Raw, Unwrap returns the driver's connection. With
// invalid arguments, each use of the sql.DB fails with client.ErrInvalid.
//
// The role must be allowed to call set_config, current_setting, pg_postmaster_start_time, pg_control_system, pg_is_in_recovery,
// pg_get_keywords and pg_logical_emit_message, as it is by default. A missing one costs hits, and the log names it.
func Connector(c *client.Client, inner driver.Connector, o Options) driver.Connector {
	return sqldriver.New(c, inner, connector.Options(o))
}

// Fresh returns a context whose queries through a Connector or a pgxcache.Pool always ask the database. Use it after a NOTIFY, or a write that has bypassed the
// connector.
func Fresh(ctx context.Context) context.Context { return connector.Fresh(ctx) }

// Eventual returns a context for a write that nobody must read at once, such as a stamp of the last visit. The write sends no
// barrier, and so costs what it costs with the bare driver. Cached queries, also those of this program, show it as they show
// the writes of psql: usually after some milliseconds, and at the latest after the follower's bound.
//
// Pass it to a statement, or to Update; the context of BeginTx does not count. DDL, locks, failed statements and updates, and the
// other writes of a transaction keep their barriers.
func Eventual(ctx context.Context) context.Context { return connector.Eventual(ctx) }

// Unwrap returns the driver's connection, such as a *stdlib.Conn, from the one that sql.Conn.Raw passes. The connector counts its use
// as a write, so sql.Conn.Close waits until cached queries show that.
func Unwrap(conn any) any {
	if wrapper, ok := conn.(interface{ Unwrap() driver.Conn }); ok {
		return wrapper.Unwrap()
	}
	return conn
}
