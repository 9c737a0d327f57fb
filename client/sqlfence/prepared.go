package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"sync"

	"github.com/leasecache/leasecache/client/internal/relay"
)

// preparedStmts are the prepared statements of a connQueries. Each execution must follow its rules, but only
// database/sql can create a sql.Stmt. So the program gets statements of another sql.DB, whose driver executes the
// real ones through the connQueries.
type preparedStmts struct {
	mu   sync.Mutex
	db   *sql.DB // nil before the first statement
	real []*sql.Stmt
}

func (p *preparedStmts) prepare(ctx context.Context, q *connQueries, query string) (*sql.Stmt, error) {
	p.mu.Lock()
	if p.db == nil {
		p.db = sql.OpenDB(&preparer{q: q})
	}
	db := p.db
	p.mu.Unlock()
	return db.PrepareContext(ctx, strings.Clone(query))
}

func (p *preparedStmts) add(real *sql.Stmt) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.real = append(p.real, real)
}

// close closes the statements, because the pool would keep them with their connection.
func (p *preparedStmts) close() {
	p.mu.Lock()
	db, real := p.db, p.real
	p.db, p.real = nil, nil
	p.mu.Unlock()
	for _, stmt := range real {
		_ = stmt.Close() // an error means that the connection is lost, and the statement with it
	}
	if db != nil {
		_ = db.Close() // does not wait for rows that the program has left open
	}
}

// preparer is the driver of the statements that the program gets.
type preparer struct {
	driver.Connector // for the methods
	driver.Conn      // that are never called

	q *connQueries
}

func (p *preparer) Connect(context.Context) (driver.Conn, error) { return p, nil }

func (p *preparer) Close() error { return nil }

func (p *preparer) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	const harmless = "SELECT" // whatever the statement does, to prepare it does nothing
	if err := p.q.rules.before(ctx, harmless, false); err != nil {
		return nil, err
	}
	real, err := p.q.conn.PrepareContext(ctx, query)
	if err != nil {
		return nil, p.q.rules.after(err)
	}
	p.q.stmts.add(real)
	return &preparedStmt{q: p.q, query: query, real: real}, nil
}

// preparedStmt executes a prepared statement under the rules of its transaction.
type preparedStmt struct {
	driver.Stmt // for the methods that are never called

	q     *connQueries
	query string
	real  *sql.Stmt
}

func (s *preparedStmt) Close() error { return s.real.Close() }

func (s *preparedStmt) NumInput() int { return -1 } // the real statement checks it

// CheckNamedValue leaves the arguments as they are for the real driver.
func (s *preparedStmt) CheckNamedValue(*driver.NamedValue) error { return nil }

func (s *preparedStmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.q.exec(ctx, s.query, func() (sql.Result, error) { return s.real.ExecContext(ctx, relay.Arguments(args)...) })
}

func (s *preparedStmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	rows, err := relay.NewRows(s.q.query(ctx, s.query, func() (*sql.Rows, error) { return s.real.QueryContext(ctx, relay.Arguments(args)...) }))
	if err != nil {
		return nil, err
	}
	return rows, nil
}
