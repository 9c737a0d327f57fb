package pgxfence

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
)

// readTx is the transaction of a loader. Its Commit and Rollback only make it reject further statements. The fence ends the
// transaction in the database, after the check for migrations.
type readTx struct {
	pgx.Tx
	conn     *pgx.Conn
	reusable bool // Tx is open, and nothing refers to it
}

// beginRead sends begin. With noStatement, the transaction has begun already.
func beginRead(ctx context.Context, conn *pgx.Conn, begin string) (_ *readTx, err error) {
	state := stateOf(conn)
	tx := state.reading
	state.reading = nil
	if tx == nil || begin != noStatement {
		tx, err = conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: begin, CommitQuery: noStatement})
	}
	return &readTx{Tx: tx, conn: conn, reusable: true}, err
}

func (t *readTx) Begin(ctx context.Context) (pgx.Tx, error) {
	t.reusable = false
	return t.Tx.Begin(ctx)
}

func (t *readTx) LargeObjects() pgx.LargeObjects {
	t.reusable = false
	return t.Tx.LargeObjects()
}

func (t *readTx) Rollback(ctx context.Context) error { return t.Commit(ctx) }

// Commit ends the loader's transaction. It needs a round trip only if the connection has no closed pgx.Tx yet, or if something refers
// to this one.
func (t *readTx) Commit(ctx context.Context) error {
	if !t.reusable {
		return t.Tx.Commit(ctx)
	}
	t.reusable = false
	state := stateOf(t.conn)
	if state.closed == nil {
		state.closed = t.Tx
		return t.Tx.Commit(ctx)
	}
	state.reading = t.Tx
	t.Tx = state.closed
	return nil
}

// session returns the session on which the check for migrations runs.
func (t *readTx) session() pgsql.Session { return idleSession{session{t.conn.PgConn()}} }

// idleSession is a session whose first statement finds out whether the loader has left rows open.
type idleSession struct{ session }

func (s idleSession) Exec(ctx context.Context, statements ...string) (int64, error) {
	if s.conn.IsBusy() {
		return 0, pgsql.ErrBusy
	}
	return s.session.Exec(ctx, statements...)
}

// execPrepared is session.Exec with prepared statements. args are those of the last one.
func execPrepared(ctx context.Context, conn *pgx.Conn, statements []string, args ...string) (rows int64, err error) {
	var batch pgx.Batch
	var last *pgx.QueuedQuery
	for _, statement := range statements {
		last = batch.Queue(statement)
	}
	for _, arg := range args {
		last.Arguments = append(last.Arguments, arg)
	}
	last.Exec(func(tag pgconn.CommandTag) error {
		rows = tag.RowsAffected()
		return nil
	})
	err = conn.SendBatch(ctx, &batch).Close()
	return rows, err
}
