package connector

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"time"

	"github.com/leasecache/leasecache/client/internal/drivers"
	"github.com/leasecache/leasecache/client/internal/payback"
)

// borrowed is a connection of the program as a track.Conn, for the statements that only the cache needs.
type borrowed struct {
	inner   driverConn
	payback *payback.Ledger
}

func (c *conn) borrowed() borrowed { return borrowed{c.use(), c.connector.hooks.Payback} }

func (b borrowed) Exec(ctx context.Context, text string) error {
	b.payback.Statement()
	_, err := b.inner.ExecContext(ctx, text, nil)
	return err
}

func (b borrowed) Count(ctx context.Context, text string) (int64, error) {
	b.payback.Statement()
	result, err := b.inner.ExecContext(ctx, text, nil)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// Query reads each column into a sql.Scanner.
func (b borrowed) Query(ctx context.Context, text string, args, into []any, each func()) error {
	named := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
	}
	b.payback.Statement()
	rows, err := b.inner.QueryContext(ctx, text, named)
	if err != nil {
		return err
	}
	return readRows(rows, into, each)
}

func readRows(rows driver.Rows, into []any, each func()) (err error) {
	for row := make([]driver.Value, len(into)); err == nil; {
		err = rows.Next(row)
		for i := 0; err == nil && i < len(row); i++ {
			err = into[i].(sql.Scanner).Scan(row[i])
		}
		if err == nil && each != nil {
			each()
		}
	}
	if closed := rows.Close(); err == io.EOF {
		return closed
	}
	return err
}

// Discard leaves the program its connection if it can.
func (b borrowed) Discard() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if b.Exec(ctx, "ROLLBACK") != nil {
		_ = b.inner.Close() // the driver then calls it bad
	}
}

func (b borrowed) SendsAtOnce() bool { return drivers.SendsAtOnce(b.inner) }

func (borrowed) Lost(error) bool { return false } // package sql takes another one
func (borrowed) Release()        {}
