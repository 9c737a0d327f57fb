package connector

import (
	"context"
	"database/sql/driver"
	"io"

	"github.com/leasecache/leasecache/client/sqlcache/internal/barrier"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// watchedRows are the rows of a statement with effects, which is complete only at their end.
type watchedRows struct {
	columns
	ctx       context.Context
	conn      *Conn
	statement *statement
	effects   sqldeps.Effects

	inner    driver.Rows // nil once the statement is complete
	ahead    [][]driver.Value
	found    bool  // it had a row
	end      error // of inner.Next
	failed   error
	barrier  *barrier.Barrier // for which Close waits, or nil
	liftDebt func()           // or nil
}

func (c *Conn) watch(ctx context.Context, s *statement, effects sqldeps.Effects, inner driver.Rows) driver.Rows {
	r := &watchedRows{columns: columnsOf(inner), ctx: ctx, conn: c, statement: s, effects: effects, inner: inner}
	result, copyable := c.scanning(r)
	if copyable && s.Single && (c.state != sqldeps.InTransaction || effects&sqldeps.Locks != 0) {
		r.readAhead()
	} else {
		result = r.streaming()
	}
	if r.inner != nil && effects&sqldeps.Locks != 0 {
		c.gotLock()
	}
	return result
}

func (r *watchedRows) note(err error) error {
	if err != nil && err != io.EOF {
		r.failed = err
	}
	return err
}

// readAhead completes the statement unless its result is large. A program may read again while it still has the rows of an UPDATE … RETURNING.
func (r *watchedRows) readAhead() {
	for size := 0; r.end == nil; {
		if size >= maxResult {
			return
		}
		row, bytes, err := source{r.inner, len(r.columns)}.Read()
		r.end = r.note(err)
		if err == nil {
			r.ahead, r.found, size = append(r.ahead, row), true, size+bytes+1
		}
	}
	if r.statement.TriesLock && r.found && isFalse(r.ahead[0][0]) {
		r.effects &^= r.statement.Effects
	}
	_ = r.complete() // it notes its error
	switch {
	case r.barrier == nil:
	case r.ctx.Done() == nil: // if a context ended during the wait, package sql would fail the rows
		r.await()
	case grantsLock(r.effects, r.found):
		r.conn.connector.barriers.Owe(r.barrier)
	default:
		r.liftDebt = r.conn.connector.barriers.OweForNow(r.barrier)
	}
}

func (r *watchedRows) complete() error {
	err := r.note(r.inner.Close())
	r.inner = nil
	r.barrier = r.conn.ran(r.ctx, r.statement, r.effects, r.found || r.end == nil, r.failed)
	return err
}

// await lets other readers use the cache while the writer waits. But after the end of the context, package sql closes the
// rows in the background, and the writer may be reading already.
func (r *watchedRows) await() {
	if r.liftDebt != nil && r.ctx.Err() == nil {
		r.liftDebt()
		r.liftDebt = nil
	}
	r.conn.await(r.ctx, r.barrier)
	r.barrier = nil
}

func (r *watchedRows) Next(values []driver.Value) error {
	switch {
	case len(r.ahead) > 0:
		copy(values, r.ahead[0])
		r.ahead = r.ahead[1:]
		return nil
	case r.inner == nil:
		return r.end
	}
	return r.advanced(r.inner.Next(values))
}

// advanced handles the driver's step to a row, which the server may have locked just now.
func (r *watchedRows) advanced(err error) error {
	if err == nil && r.effects&sqldeps.Locks != 0 {
		r.conn.gotLock()
	}
	return r.note(err)
}

// Close closes the rows, and waits for the barrier of their statement. It also returns an error that Next has not reached, as the
// drivers do.
func (r *watchedRows) Close() error {
	defer r.await()
	if r.inner == nil {
		return r.failed
	}
	return r.complete()
}

func (r *watchedRows) HasNextResultSet() bool {
	sets, ok := r.inner.(driver.RowsNextResultSet)
	return ok && sets.HasNextResultSet()
}

func (r *watchedRows) NextResultSet() error {
	sets, ok := r.inner.(driver.RowsNextResultSet)
	if !ok {
		return io.EOF
	}
	err := r.note(sets.NextResultSet())
	if err == nil {
		r.columns = columnsOf(r.inner)
	}
	return err
}

// isFalse reports whether a Boolean column is false. A driver may also pass it on as the server's text or bytes.
func isFalse(v driver.Value) bool {
	raw, _ := v.([]byte)
	return v == false || string(raw) == "f" || string(raw) == "\x00"
}

// streaming returns rows that were not read ahead, and that the driver scans itself.
func (r *watchedRows) streaming() driver.Rows {
	if scanner, ok := r.inner.(driver.RowsColumnScanner); ok {
		return streamingRows{r, scanner}
	}
	return r
}

type streamingRows struct {
	*watchedRows
	scanner driver.RowsColumnScanner
}

func (r streamingRows) NextRow() error { return r.advanced(r.scanner.NextRow()) }

func (r streamingRows) ScanColumn(ctx driver.ScanContext, i int, into any) error {
	return r.scanner.ScanColumn(ctx, i, into)
}
