package sqlfence

import (
	"context"
	"database/sql"
	"errors"
)

// connQueries sends the statements of a program on a sql.Conn that is in a transaction. A sql.Tx would do that too, but
// see connTx and pgRead.
type connQueries struct {
	conn  *sql.Conn
	rules queryRules
	rows  openRows
	stmts preparedStmts
}

// queryRules are called around each statement.
type queryRules interface {
	// before returns an error if the statement must not be sent. rows is true if its rows will be read.
	before(ctx context.Context, query string, rows bool) error
	// after gets the error of the statement, and returns it.
	after(err error) error
}

var _ Conn = (*connQueries)(nil)

func (q *connQueries) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return q.exec(ctx, query, func() (sql.Result, error) { return q.conn.ExecContext(ctx, query, args...) })
}

func (q *connQueries) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return q.query(ctx, query, func() (*sql.Rows, error) { return q.conn.QueryContext(ctx, query, args...) })
}

func (q *connQueries) QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row {
	return firstRow(q.QueryContext(ctx, query, args...))
}

func (q *connQueries) PrepareContext(ctx context.Context, query string) (*sql.Stmt, error) {
	return q.stmts.prepare(ctx, q, query)
}

// Commit exists, with Rollback, because GORM uses savepoints only on a connection that has both.
func (q *connQueries) Commit() error { return errNotYours }

func (q *connQueries) Rollback() error { return errNotYours }

var errNotYours = errors.New("sqlfence: do not call Commit or Rollback; the fence ends this transaction")

func (q *connQueries) exec(ctx context.Context, query string, send func() (sql.Result, error)) (sql.Result, error) {
	if err := q.rules.before(ctx, query, false); err != nil {
		return nil, err
	}
	res, err := send()
	return res, q.rules.after(err)
}

func (q *connQueries) query(ctx context.Context, query string, send func() (*sql.Rows, error)) (*sql.Rows, error) {
	if err := q.rules.before(ctx, query, true); err != nil {
		return nil, err
	}
	rows, err := q.rows.add(send())
	return rows, q.rules.after(err)
}

// closeOpen closes the rows and prepared statements that the program has left open.
func (q *connQueries) closeOpen() {
	q.rows.close()
	q.stmts.close()
}
