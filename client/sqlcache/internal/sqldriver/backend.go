package sqldriver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"

	"github.com/leasecache/leasecache/client/internal/drivers"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// backend implements connector.Backend.
type backend struct{ conn *conn }

func (b backend) Send(ctx context.Context, text string, args []driver.NamedValue) (connector.Rows, error) {
	return asSent(b.conn.use().QueryContext(ctx, text, args))
}

func (b backend) Exec(ctx context.Context, text string) error {
	_, err := b.conn.use().ExecContext(ctx, text, nil)
	return err
}

func (b backend) Count(ctx context.Context, text string) (int64, error) {
	result, err := b.conn.use().ExecContext(ctx, text, nil)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

func (b backend) Query(ctx context.Context, text string, args, into []any, each func()) error {
	named := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
	}
	rows, err := b.conn.use().QueryContext(ctx, text, named)
	if err != nil {
		return err
	}
	return readRows(rows, into, each)
}

// QueryOnce runs a query without preparing it, and scans its row. It also notes how the driver's rows are scanned.
func (b backend) QueryOnce(ctx context.Context, text string, into []any) error {
	rows, err := b.conn.use().QueryContext(ctx, text, b.conn.unprepared())
	if err != nil {
		return err
	}
	_, scansColumns := rows.(driver.RowsColumnScanner)
	b.conn.pool.scansColumns.Store(&scansColumns)
	return readRows(rows, into, nil)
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

func (b backend) SendsAtOnce() bool { return drivers.SendsAtOnce(b.conn.inner) }

// Discard closes the connection, which the driver then calls bad.
func (b backend) Discard() { _ = b.conn.inner.Close() }
