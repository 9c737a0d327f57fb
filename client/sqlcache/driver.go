package sqlcache

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"

	"github.com/leasecache/leasecache/client/internal/relay"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// A loader's Conn is a *sql.DB with this driver, which passes each statement on to the program's pool. Only a driver learns when rows are closed,
// and can read them ahead of the loader.

// loaderConn is also its own driver and connector.
type loaderConn struct {
	load *track.Load
	pool *sql.DB
}

func (c loaderConn) Connect(context.Context) (driver.Conn, error) { return c, nil }
func (c loaderConn) Open(string) (driver.Conn, error)             { return c, nil }
func (c loaderConn) Driver() driver.Driver                        { return c }
func (c loaderConn) Close() error                                 { return nil }

// CheckNamedValue leaves all arguments to the program's driver.
func (c loaderConn) CheckNamedValue(*driver.NamedValue) error { return nil }

func (c loaderConn) Begin() (driver.Tx, error) {
	return nil, errors.New("leasecache: a loader of sqlcache cannot begin a transaction")
}

func (c loaderConn) Prepare(text string) (driver.Stmt, error) {
	return statement{c, strings.Clone(text)}, nil
}

func (c loaderConn) QueryContext(ctx context.Context, text string, named []driver.NamedValue) (_ driver.Rows, err error) {
	r, args := new(rows), relay.Arguments(named)
	r.tracked, err = track.Query(ctx, c.load, text, args, func(on track.Conn, text string) (_ track.Source[[]driver.Value], err error) {
		query := c.pool.QueryContext
		if on != nil {
			query = on.(track.SQLConn).QueryContext
		}
		if r.Rows, err = relay.NewRows(query(ctx, text, args...)); err != nil {
			return nil, err
		}
		return source{r.Rows, len(r.Columns())}, nil
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (c loaderConn) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	c.load.Refuse(track.ErrExec)
	return c.pool.ExecContext(ctx, text, relay.Arguments(args)...)
}

// statement is prepared only in name, so each use reads its markers.
type statement struct {
	conn loaderConn
	text string
}

func (s statement) Close() error  { return nil }
func (s statement) NumInput() int { return -1 }

func (s statement) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.text, args)
}

func (s statement) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.text, args)
}

// Package sql calls these two only in drivers without the methods above.
func (s statement) Query([]driver.Value) (driver.Rows, error)  { return nil, errors.ErrUnsupported }
func (s statement) Exec([]driver.Value) (driver.Result, error) { return nil, errors.ErrUnsupported }

// rows are what the loader reads. The rows of the program's driver only describe their columns.
type rows struct {
	*relay.Rows
	tracked *track.Rows[[]driver.Value]
}

func (r *rows) Close() error { return r.tracked.Close() }

func (r *rows) Next(values []driver.Value) error {
	row, err := r.tracked.Next()
	copy(values, row)
	return err
}

// source implements track.Source.
type source struct {
	*relay.Rows
	columns int
}

func (s source) Read() (row []driver.Value, bytes int, err error) {
	const overhead = 32 // of a value
	row = make([]driver.Value, s.columns)
	err = s.Next(row)
	for _, value := range row {
		switch value := value.(type) {
		case string:
			bytes += len(value)
		case []byte:
			bytes += len(value)
		}
	}
	return row, bytes + overhead*len(row), err
}

// Values implements track.Decoder.
func (source) Values(row []driver.Value) []any {
	values := make([]any, len(row))
	for i, value := range row {
		values[i] = value
	}
	return values
}
