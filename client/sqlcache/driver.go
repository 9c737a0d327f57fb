package sqlcache

import (
	"context"
	"database/sql/driver"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/leasecache/leasecache/client/internal/relay"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// A loader's Conn is a *sql.DB with this driver, which passes each statement on to the program's pool. Only a driver learns when rows are closed,
// and then the statement's transaction can end. So a loader holds no connection between its statements, and nested loaders need no second one.

// query runs a statement. Whatever goes wrong before that only keeps the value out of the cache.
func (l *load) query(ctx context.Context, text string, args []any) (driver.Rows, error) {
	l.mu.Lock()
	l.ran = true
	err := l.problem
	l.mu.Unlock()
	var tx transaction
	if err == nil {
		tx, text, err = l.prepare(ctx, text, args)
	}
	r := &rows{load: l, tx: tx}
	if err == nil {
		r.Rows, err = relay.NewRows(tx.QueryContext(ctx, text, args...))
	} else {
		l.uncache(err)
		r.Rows, err = relay.NewRows(l.db.pool.QueryContext(ctx, text, args...))
	}
	if err != nil {
		l.uncache(err) // the loader may go on with a default
		_ = r.Close()
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open[r] = true
	return r, nil
}

// closeRows closes what the loader has left open.
func (l *load) closeRows() {
	l.mu.Lock()
	open := slices.Collect(maps.Keys(l.open))
	l.mu.Unlock()
	for _, r := range open {
		_ = r.Close()
	}
}

// connector is its own driver, and its own connection.
type connector struct{ *load }

func (c connector) Connect(context.Context) (driver.Conn, error) { return c, nil }
func (c connector) Open(string) (driver.Conn, error)             { return c, nil }
func (c connector) Driver() driver.Driver                        { return c }
func (c connector) Close() error                                 { return nil }

// CheckNamedValue leaves all arguments to the program's driver.
func (c connector) CheckNamedValue(*driver.NamedValue) error { return nil }

func (c connector) Begin() (driver.Tx, error) {
	return nil, errors.New("leasecache: a loader of sqlcache cannot begin a transaction")
}

func (c connector) Prepare(text string) (driver.Stmt, error) { return statement{c, text}, nil }

func (c connector) QueryContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Rows, error) {
	return c.query(ctx, text, relay.Arguments(args))
}

func (c connector) ExecContext(ctx context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	c.uncache(&sqldeps.Refusal{Reason: "the loader has called Exec", Cure: "a loader must only read, and must not change its session"})
	return c.db.pool.ExecContext(ctx, text, relay.Arguments(args)...)
}

// statement is prepared only in name, so each use reads its markers.
type statement struct {
	conn connector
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

// rows are those of the program's driver, with their transaction if they have one.
type rows struct {
	*relay.Rows
	load   *load
	tx     transaction
	closed sync.Once
}

func (r *rows) Close() (err error) {
	r.closed.Do(func() {
		if r.Rows != nil {
			if err = r.Rows.Close(); err != nil {
				r.load.uncache(err)
			}
		}
		if r.tx.Conn != nil {
			r.tx.end()
		}
		r.load.mu.Lock()
		defer r.load.mu.Unlock()
		delete(r.load.open, r)
	})
	return err
}

func (r *rows) Next(values []driver.Value) error {
	err := r.Rows.Next(values)
	if err != nil && err != io.EOF {
		r.load.uncache(err)
	}
	return err
}
