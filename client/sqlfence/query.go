package sqlfence

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/typed"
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
// A statement that writes is refused, because a loader's transaction is always rolled back. On MySQL and MariaDB, only the text is
// checked, so the writes of a stored routine are rolled back without an error, unless it commits or its table has no
// transactions. A function that may write causes a warning.
//
// It has the guarantees of [Load], with one exception on PostgreSQL: a table that only a STABLE or IMMUTABLE function reads, also in a
// policy, can look empty while a migration rewrites it. Use Load for such a statement.
func Query[K, V any](f *Fence, statement string, scan func(*sql.Rows) (V, error)) func(context.Context, K) (V, error) {
	statement = strings.Clone(statement)
	q := newQuery(f, statement, scan)
	return typed.WithStatement(q.statement.Essence(), func(ctx context.Context, id K) (first V, err error) {
		rows, err := q.run(ctx, statement, rules.Arguments(id, q.takesSeveral), func(V) bool { return true })
		if err != nil {
			return first, err
		}
		if len(rows) == 0 {
			return first, sql.ErrNoRows
		}
		return rows[0], nil
	})
}

// QueryList is [Query] for all rows of the statement. Without rows, the list is nil.
func QueryList[K, V any](f *Fence, statement string, scan func(*sql.Rows) (V, error)) func(context.Context, K) ([]V, error) {
	statement = strings.Clone(statement)
	q := newQuery(f, statement, scan)
	return typed.WithStatement(q.statement.Essence(), func(ctx context.Context, id K) ([]V, error) {
		return q.run(ctx, statement, rules.Arguments(id, q.takesSeveral), nil)
	})
}

// query is the statement of one loader.
type query[V any] struct {
	fence        *Fence
	statement    *sqltext.Statement
	scan         func(*sql.Rows) (V, error)
	takesSeveral bool
	writes       bool // by its text; PostgreSQL has read-only transactions for that
	isExplained  atomic.Bool
}

func newQuery[V any](f *Fence, text string, scan func(*sql.Rows) (V, error)) *query[V] {
	statement := sqltext.Parse(text, f.dialect())
	writes := f.dialect() != sqltext.Postgres && statement.Writes()
	return &query[V]{fence: f, statement: statement, scan: scan, takesSeveral: statement.TakesSeveral(), writes: writes}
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

// run executes the statement and scans its rows. For a batch, the text has a list of parameters. Without isLast, it converts all rows.
func (q *query[V]) run(ctx context.Context, text string, args []any, isLast func(V) bool) (list []V, err error) {
	if q.writes {
		return nil, errWrites
	}
	q.warnOfFunctions(ctx, text, args)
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
			if isLast != nil && isLast(row) {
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

// warnOfFunctions lets MySQL explain the statement once. In a read-only transaction, that fails for a function that may write.
func (q *query[V]) warnOfFunctions(ctx context.Context, text string, args []any) {
	m, isMySQL := q.fence.d.(*mysql)
	if !isMySQL || !q.statement.IsSelect() || q.isExplained.Swap(true) {
		return
	}
	explain := "EXPLAIN " + sqltext.Parse(text, sqltext.MySQL).WithoutLocks() // a read-only transaction would refuse these too
	err := q.fence.gate.Read(ctx, true, func(ctx context.Context, begun func()) error {
		return m.tryReadOnly(ctx, begun, explain, args)
	})
	switch {
	case myNumber(err) == myReadOnlyTransaction:
		slog.Warn("leasecache: the statement of a loader calls a function that may write, and its writes are rolled back",
			"statement", fmt.Sprintf("%.200s", text), "cure", "none is needed if the function only reads; write with Update")
	case err != nil && myNumber(err) == 0: // the server has not answered
		q.isExplained.Store(false)
	}
}
