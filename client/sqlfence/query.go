package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
	"github.com/leasecache/leasecache/client/sqlfence/internal/sqltext"
)

// Query returns a loader for cache.New that reads one row with one statement. It is the recommended loader:
//
//	products := cache.New(c, "product", sqlfence.Query[int64](fence,
//		"SELECT name, cents FROM product WHERE id = $1", sqlfence.RowTo[Product]))
//
// The id is the statement's parameter. A struct with only exported fields gives a parameter for each, so struct{} gives none.
// scan converts the current row. The loader returns the first row, or sql.ErrNoRows.
//
// A statement that writes is refused, because a loader's transaction is always rolled back. On MySQL and MariaDB, each load of a CALL
// therefore runs twice.
//
// It has the guarantees of [Load], with one exception on PostgreSQL: a table that only a STABLE or IMMUTABLE function reads, also in a
// policy, can look empty while a migration rewrites it. Use Load for such a statement.
func Query[K, V any](f *Fence, statement string, scan func(*sql.Rows) (V, error)) func(context.Context, K) (V, error) {
	q := newQuery(f, statement, scan)
	return func(ctx context.Context, id K) (first V, err error) {
		rows, err := q.run(ctx, statement, rules.Arguments(id, q.takesSeveral), true)
		if err != nil {
			return first, err
		}
		if len(rows) == 0 {
			return first, sql.ErrNoRows
		}
		return rows[0], nil
	}
}

// QueryList is [Query] for all rows of the statement. Without rows, the list is nil.
func QueryList[K, V any](f *Fence, statement string, scan func(*sql.Rows) (V, error)) func(context.Context, K) ([]V, error) {
	q := newQuery(f, statement, scan)
	return func(ctx context.Context, id K) ([]V, error) {
		return q.run(ctx, statement, rules.Arguments(id, q.takesSeveral), false)
	}
}

// query is the statement of one loader.
type query[V any] struct {
	fence        *Fence
	statement    *sqltext.Statement
	scan         func(*sql.Rows) (V, error)
	takesSeveral bool
	onlyReads    atomic.Bool
}

func newQuery[V any](f *Fence, text string, scan func(*sql.Rows) (V, error)) *query[V] {
	statement := sqltext.Parse(text, f.dialect())
	return &query[V]{fence: f, statement: statement, scan: scan, takesSeveral: statement.TakesSeveral()}
}

func (f *Fence) dialect() sqltext.Dialect {
	switch f.d.(type) {
	case *mysql:
		return sqltext.MySQL
	case *sqlite:
		return sqltext.SQLite
	}
	return sqltext.Postgres
}

// run takes the text of the statement, which for a batch has a list of parameters.
func (q *query[V]) run(ctx context.Context, text string, args []any, onlyFirst bool) (list []V, err error) {
	if err := q.refuseWrite(ctx, text, args); err != nil {
		return nil, err
	}
	err = q.fence.load(ctx, true, func(ctx context.Context, tx Conn) error {
		list = nil
		rows, err := tx.QueryContext(ctx, text, args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			row, err := q.scan(rows)
			if err != nil {
				return err
			}
			list = append(list, row)
			if onlyFirst {
				return rows.Close()
			}
		}
		return rows.Err()
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

var errWrites = fmt.Errorf("%w: the statement of a loader must only read, because its transaction is rolled back; "+
	"write with Update, and fill temporary tables with Load", client.ErrInvalid)

// refuseWrite leaves PostgreSQL to its read-only transactions. In SQLite, the text shows each write. MySQL also has
// functions and procedures, so it tries the statement in a read-only transaction. Even EXPLAIN then fails for a function that
// might write, but a procedure fails only if it does.
func (q *query[V]) refuseWrite(ctx context.Context, text string, args []any) error {
	if q.onlyReads.Load() {
		return nil
	}
	if q.fence.dialect() != sqltext.Postgres && q.statement.Writes() {
		return errWrites
	}
	if m, isMySQL := q.fence.d.(*mysql); isMySQL {
		try := func(text string) error {
			return q.fence.gate.Read(ctx, true, func(ctx context.Context, begun func()) error {
				return m.tryReadOnly(ctx, begun, text, args)
			})
		}
		text = sqltext.Parse(text, sqltext.MySQL).WithoutLocks() // a read-only transaction would refuse these too
		err := errors.ErrUnsupported
		if q.statement.IsSelect() {
			err = try("EXPLAIN " + text)
		}
		if err == errors.ErrUnsupported || myNumber(err) == myNoRightToExplain {
			err = try(text)
		}
		if myNumber(err) == myReadOnlyTransaction {
			return fmt.Errorf("%w: %w", errWrites, err)
		}
		if err != nil || q.statement.CallsProcedure() {
			return nil // the load itself reports any other error
		}
	}
	q.onlyReads.Store(true)
	return nil
}
