package track

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"

	"github.com/leasecache/leasecache/client/internal/drivers"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// SQLPool returns the Pool for package sql.
func SQLPool(pool *sql.DB) Pool {
	return func(ctx context.Context) (Conn, error) {
		conn, err := pool.Conn(ctx)
		return SQLConn{sqldeps.SQLSession{Conn: conn}}, err
	}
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

func (c SQLConn) SendsAtOnce() (atOnce bool) {
	_ = c.Raw(func(inner any) error { // it fails only for a closed connection
		atOnce = drivers.SendsAtOnce(inner)
		return nil
	})
	return atOnce
}

func (c SQLConn) Lost(err error) bool { return errors.Is(err, driver.ErrBadConn) }
func (c SQLConn) Discard()            { _ = c.Raw(func(any) error { return driver.ErrBadConn }) }
func (c SQLConn) Release()            { _ = c.Close() } // an error means that the connection is already gone
