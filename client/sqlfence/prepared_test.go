package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// sqlc generates its queries for this interface.
type sqlcDBTX interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	PrepareContext(context.Context, string) (*sql.Stmt, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

var _ sqlcDBTX = sqlfence.Conn(nil)

// TestPreparedStatements: they run in the transaction, and may be left open.
func TestPreparedStatements(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, q func(string) string) {
		s.db.SetMaxOpenConns(1)
		var kept *sql.Stmt
		write := func(fail error) error {
			return s.Write(func(ctx context.Context, tx sqlfence.Conn) error {
				add, err := tx.PrepareContext(ctx, q("UPDATE things SET n = n + ? WHERE k = ?"))
				require.NoError(t, err)
				kept = add
				for _, k := range []string{"a", "b", "a"} {
					res, err := add.ExecContext(ctx, 2, k)
					require.NoError(t, err)
					n, err := res.RowsAffected()
					require.NoError(t, err)
					require.EqualValues(t, 1, n)
				}
				get, err := tx.PrepareContext(ctx, q("SELECT n, k FROM things WHERE k >= ? ORDER BY k"))
				require.NoError(t, err)
				var n int
				var k string
				require.NoError(t, get.QueryRowContext(ctx, "b").Scan(&n, &k))
				require.Equal(t, "b", k)
				require.Equal(t, sql.ErrNoRows, get.QueryRowContext(ctx, "c").Scan(&n, &k))
				rows, err := get.QueryContext(ctx, "a")
				require.NoError(t, err)
				require.True(t, rows.Next())
				require.NoError(t, rows.Scan(&n, &k))
				require.Equal(t, "a", k)
				return errors.Join(rows.Err(), fail)
			})(ctx(t), intents(t, 3, 10))
		}
		oops := errors.New("oops")
		require.ErrorIs(t, write(oops), oops)
		require.Zero(t, number(t, s.db, "SELECT sum(n) FROM things"))
		require.NoError(t, write(nil))
		require.EqualValues(t, 6, number(t, s.db, "SELECT sum(n) FROM things"))
		_, err := kept.Exec(2, "a")
		require.Error(t, err, "the transaction is over")
		require.EqualValues(t, 6, number(t, s.db, "SELECT sum(n) FROM things"))
	})
}

// TestPreparedQuery: its rows are those that database/sql would return, with their types.
func TestPreparedQuery(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, q func(string) string) {
		type column struct {
			name, database string
			scan           any
		}
		read := func(stmt *sql.Stmt, err error) (columns []column, values [2]any) {
			require.NoError(t, err)
			defer stmt.Close()
			rows, err := stmt.QueryContext(ctx(t), "a")
			require.NoError(t, err)
			defer rows.Close()
			types, err := rows.ColumnTypes()
			require.NoError(t, err)
			for _, c := range types {
				columns = append(columns, column{c.Name(), c.DatabaseTypeName(), c.ScanType()})
			}
			require.True(t, rows.Next())
			require.NoError(t, rows.Scan(&values[0], &values[1]))
			require.False(t, rows.Next())
			require.NoError(t, rows.Err())
			return columns, values
		}
		query := q("SELECT k, n FROM things WHERE k = ?")
		columns, values := read(s.db.Prepare(query))
		_, err := sqlfence.Load(&s.Fence, func(ctx context.Context, tx sqlfence.Conn, _ string) (int, error) {
			gotColumns, gotValues := read(tx.PrepareContext(ctx, query))
			require.Equal(t, columns, gotColumns)
			require.Equal(t, values, gotValues)
			_, err := tx.PrepareContext(ctx, "SELECT nonsense FROM nowhere")
			require.Error(t, err)
			return 0, nil
		})(ctx(t), "")
		require.NoError(t, err)
	})
}

// TestPreparedStatementFollowsRules of its transaction: the invariant of connTx holds for it, too.
func TestPreparedStatementFollowsRules(t *testing.T) {
	exec := func(ctx context.Context, tx sqlfence.Conn, query string) error {
		stmt, err := tx.PrepareContext(ctx, query)
		if err == nil {
			_, err = stmt.ExecContext(ctx)
		}
		return err
	}
	onMySQL(t, func(t *testing.T, s *source) {
		in := intents(t, 3, 10)
		err := s.Write(func(ctx context.Context, tx sqlfence.Conn) error {
			require.NoError(t, exec(ctx, tx, "CREATE TABLE other (n integer)")) // commits implicitly
			require.ErrorContains(t, exec(ctx, tx, "UPDATE things SET n = 1"), "ended the transaction")
			return nil
		})(ctx(t), in)
		require.ErrorContains(t, err, "ended before COMMIT")
		require.False(t, client.IsRolledBack(err))
		require.True(t, in.OutcomeUnknown())
		require.Zero(t, number(t, s.db, "SELECT sum(n) FROM things"))
	})
	t.Run("sqlite", func(t *testing.T) {
		s := newSQLite(t).installed(t)
		err := s.Write(func(ctx context.Context, tx sqlfence.Conn) error {
			require.ErrorContains(t, exec(ctx, tx, "INSERT OR ROLLBACK INTO value VALUES ('k', 1)"), "constraint")
			require.ErrorContains(t, exec(ctx, tx, "UPDATE value SET n = 2"), "ended the transaction")
			return nil
		})(ctx(t), intents(t, 3, 10))
		require.True(t, client.IsRolledBack(err), "%v", err)
		require.Zero(t, s.value(t))
	})
}

// TestConnIsATransactionForGORM, which otherwise begins another one where it needs a savepoint.
func TestConnIsATransactionForGORM(t *testing.T) {
	onStatements(t, func(t *testing.T, s *source) {
		require.NoError(t, s.Write(func(ctx context.Context, tx sqlfence.Conn) error {
			gorm, ok := tx.(sqlfence.Transaction)
			require.True(t, ok)
			require.Error(t, gorm.Commit())
			require.Error(t, gorm.Rollback())
			return add(ctx, tx)
		})(ctx(t), intents(t, 3, 10)))
		require.EqualValues(t, 1, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"))
	})
}

// TestLoad: it returns what the function returns, also beside an error.
func TestLoad(t *testing.T) {
	s := newSQLite(t).installed(t)
	missing := errors.New("missing")
	load := sqlfence.Load(&s.Fence, func(ctx context.Context, tx sqlfence.Conn, k string) (n int, err error) {
		err = tx.QueryRowContext(ctx, "SELECT n FROM value WHERE k = ?", k).Scan(&n)
		if errors.Is(err, sql.ErrNoRows) {
			return -1, missing
		}
		return n, err
	})
	require.NoError(t, s.InTx(ctx(t), intents(t, 3, 10), set(ctx(t), 5)))
	n, err := load(ctx(t), "k")
	require.NoError(t, err)
	require.Equal(t, 5, n)
	n, err = load(ctx(t), "other")
	require.ErrorIs(t, err, missing)
	require.Equal(t, -1, n)
}

// TestWriteGetsTheContextOfTheUpdate, which ends before the intents.
func TestWriteGetsTheContextOfTheUpdate(t *testing.T) {
	s := newSQLite(t).installed(t)
	c, cancel := context.WithTimeout(ctx(t), time.Minute)
	defer cancel()
	want, _ := c.Deadline()
	require.NoError(t, s.Write(func(ctx context.Context, _ sqlfence.Conn) error {
		end, ok := ctx.Deadline()
		require.True(t, ok)
		require.Equal(t, want, end)
		return nil
	})(c, intents(t, 3, 10)))
}
