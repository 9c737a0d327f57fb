package track

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// SQLPool returns the Pool for package sql.
func SQLPool(pool *sql.DB) Pool {
	return func(ctx context.Context) (Conn, error) {
		conn, err := pool.Conn(ctx)
		return SQLConn{sqldeps.SQLSession{Conn: conn}}, err
	}
}

// IsPgx returns the argument of New for a driver of package sql, which may be that of a registered connector.
func IsPgx(d driver.Driver) bool {
	if registered, ok := d.(interface{ Inner() driver.Driver }); ok {
		d = registered.Inner()
	}
	return fmt.Sprintf("%T", d) == "*stdlib.Driver"
}

// SQLConn is a connection of an SQLPool.
type SQLConn struct{ sqldeps.SQLSession }

func (c SQLConn) Count(ctx context.Context, text string) (int64, error) {
	result, err := c.ExecContext(ctx, text)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

func (c SQLConn) Lost(err error) bool { return errors.Is(err, driver.ErrBadConn) }
func (c SQLConn) Discard()            { _ = c.Raw(func(any) error { return driver.ErrBadConn }) }
func (c SQLConn) Release()            { _ = c.Close() } // an error means that the connection is already gone
