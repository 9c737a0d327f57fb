package connector

import (
	"context"
	"database/sql/driver"
	"io"

	"github.com/leasecache/leasecache/client/sqlcache/internal/barrier"
	"github.com/leasecache/leasecache/internal/sqldeps"
)

// WatchedRows are the rows of a statement that writes, locks or changes the session. The statement is
// complete only at their end, so they request its barrier then, and Close waits for that barrier.
type WatchedRows struct {
	columns   []Column
	ctx       context.Context
	conn      *Conn
	statement *statement
	effects   sqldeps.Effects

	isReadAhead bool
	inner       Rows // nil once the statement is complete
	ahead       [][]driver.Value
	found       bool  // it had a row
	end         error // of inner.Next
	failed      error
	barrier     *barrier.Barrier // for which Close waits, or nil
	liftDebt    func()           // or nil
}

func (c *Conn) watch(ctx context.Context, s *statement, effects sqldeps.Effects, inner Rows) *WatchedRows {
	r := &WatchedRows{columns: inner.Columns(), ctx: ctx, conn: c, statement: s, effects: effects, inner: inner}
	r.isReadAhead = c.canScan(r.columns) && s.Single && (c.state != sqldeps.InTransaction || effects&sqldeps.Locks != 0)
	if r.isReadAhead {
		r.readAhead()
	}
	if r.inner != nil && effects&sqldeps.Locks != 0 {
		c.gotLock()
	}
	return r
}

// Columns describes the columns of the first result set.
func (r *WatchedRows) Columns() []Column { return r.columns }

// IsReadAhead reports whether the connector has already copied the first rows, or all of them.
// Otherwise the front end may advance the rows of Unread itself, if it reports each step to NoteRow.
func (r *WatchedRows) IsReadAhead() bool { return r.isReadAhead }

// Unread returns the rows that the front end has passed to the connector, or nil once they are closed.
func (r *WatchedRows) Unread() Rows { return r.inner }

// NoteError records the result of an operation on the driver's rows, and returns it.
func (r *WatchedRows) NoteError(err error) error {
	if err != nil && err != io.EOF {
		r.failed = err
	}
	return err
}

// readAhead completes the statement unless its result is large. A program may read again while it still has the rows of an UPDATE … RETURNING.
func (r *WatchedRows) readAhead() {
	for size := 0; r.end == nil; {
		if size >= maxResult {
			return
		}
		row, bytes, err := rowCopier{r.inner, len(r.columns)}.Read()
		r.end = r.NoteError(err)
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

func (r *WatchedRows) complete() error {
	err := r.NoteError(r.inner.Close())
	r.inner = nil
	r.barrier = r.conn.ran(r.ctx, r.statement, r.effects, r.found || r.end == nil, r.failed)
	return err
}

// await lets other readers use the cache while the writer waits. But after the end of the context, package sql closes the
// rows in the background, and the writer may be reading already.
func (r *WatchedRows) await() {
	if r.liftDebt != nil && r.ctx.Err() == nil {
		r.liftDebt()
		r.liftDebt = nil
	}
	r.conn.await(r.ctx, r.barrier)
	r.barrier = nil
}

func (r *WatchedRows) Next(values []driver.Value) error {
	switch {
	case len(r.ahead) > 0:
		copy(values, r.ahead[0])
		r.ahead = r.ahead[1:]
		return nil
	case r.inner == nil:
		return r.end
	}
	return r.NoteRow(r.inner.Next(values))
}

// NoteRow is NoteError for the driver's step to a row, which the server may have locked just now.
func (r *WatchedRows) NoteRow(err error) error {
	if err == nil && r.effects&sqldeps.Locks != 0 {
		r.conn.gotLock()
	}
	return r.NoteError(err)
}

// Close closes the rows, and waits for the barrier of their statement. It also returns an error that Next has not reached, as the
// drivers do.
func (r *WatchedRows) Close() error {
	defer r.await()
	if r.inner == nil {
		return r.failed
	}
	return r.complete()
}

// isFalse reports whether a Boolean column is false. A driver may also pass it on as the server's text or bytes.
func isFalse(v driver.Value) bool {
	raw, _ := v.([]byte)
	return v == false || string(raw) == "f" || string(raw) == "\x00"
}
