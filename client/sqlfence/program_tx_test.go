package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

func add(ctx context.Context, tx sqlfence.ExecQuerier) error {
	_, err := tx.ExecContext(ctx, "UPDATE things SET n = n + 1 WHERE k = 'a'")
	return err
}

// TestOutcomeOfBegunTransaction: what the program's own transactions report to client.Update.
func TestOutcomeOfBegunTransaction(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		oops := errors.New("oops")
		for _, name := range []string{"WriteTx", "WriteVia"} {
			write := writers(s)[name]
			before := number(t, s.db, "SELECT n FROM things WHERE k = 'a'")
			in := intents(t, 3, 10)
			require.NoError(t, write(add)(ctx(t), in), name)
			err := write(func(ctx context.Context, tx sqlfence.ExecQuerier) error { return errors.Join(add(ctx, tx), oops) })(ctx(t), in)
			require.ErrorIs(t, err, oops, name)
			require.True(t, client.IsRolledBack(err), name)
			c, cancel := context.WithCancel(ctx(t))
			err = write(func(ctx context.Context, tx sqlfence.ExecQuerier) error { defer cancel(); return add(ctx, tx) })(c, in)
			require.ErrorIs(t, err, context.Canceled, name)
			require.True(t, client.IsRolledBack(err), "%s: %v", name, err)

			require.NoError(t, s.Fence.Fence(ctx(t), cluster, 4, 20), name)
			err = write(func(context.Context, sqlfence.ExecQuerier) error { t.Error("the write ran"); return nil })(ctx(t), intents(t, 4, 10))
			require.ErrorIs(t, err, client.ErrFenced, name)
			require.True(t, client.IsRolledBack(err), name)
			require.False(t, in.OutcomeUnknown(), name)
			require.Equal(t, before+1, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"), name)
			require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 20), "no transaction is left open")
			s.reset(t)
		}
	})
}

// reset sets the fence back, which no program may do.
func (s *source) reset(t *testing.T) { run(t, s.db, "UPDATE leasecache_fence SET token = 0") }

// TestBegunTransactionKeepsRecovererOut, from its check to its COMMIT.
func TestBegunTransactionKeepsRecovererOut(t *testing.T) {
	onServers(t, func(t *testing.T, s *source, _ func(string) string) {
		impatient := s.fence(sqlfence.Options{LockTimeout: 1})
		for _, name := range []string{"WriteTx", "WriteVia"} {
			require.NoError(t, writers(s)[name](func(ctx context.Context, tx sqlfence.ExecQuerier) error {
				require.Error(t, impatient.Fence(ctx, cluster, 3, 20), name)
				return nil
			})(ctx(t), intents(t, 3, 10)))
		}
		require.Zero(t, s.row(t, 3))
	})
}

// TestErrorOfCommit: it is unknown whether the program has got it from the database, and from which transaction.
func TestErrorOfCommit(t *testing.T) {
	s := newSQLite(t).withThings(t)
	in := intents(t, 3, 10)
	err := s.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
		once := func() error {
			return inTransaction(ctx, s.db, func(tx *sql.Tx) error { return check(tx, func() error { return add(ctx, tx) }) })
		}
		require.NoError(t, once())
		require.ErrorContains(t, once(), "earlier transaction", "the program retries by itself")
		return client.RolledBack(errors.New("of another update"))
	})(ctx(t), in)
	require.Error(t, err)
	require.False(t, client.IsRolledBack(err))
	require.True(t, in.OutcomeUnknown())
	require.EqualValues(t, 1, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"))
}

// TestCheckOfPartOfTransaction: the COMMIT comes after the update, when readers may have filled the old value.
//
//	1: a middleware begins a transaction. 2: a service updates k in a savepoint, and Update ends the intent. 3: R reads v0 and
//	fills it. 4: the middleware commits v1.
func TestCheckOfPartOfTransaction(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		in := intents(t, 3, 10)
		outer, err := s.db.Begin()
		require.NoError(t, err)
		defer func() { _ = outer.Rollback() }()
		err = s.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
			if _, err := outer.ExecContext(ctx, "SAVEPOINT inner_one"); err != nil {
				return err
			}
			if err := check(outer, func() error { return add(ctx, outer) }); err != nil {
				return err
			}
			_, err := outer.ExecContext(ctx, "RELEASE SAVEPOINT inner_one")
			return err
		})(ctx(t), in)
		require.ErrorContains(t, err, "outermost")
		require.NotEqual(t, client.IsRolledBack(err), in.OutcomeUnknown(), "%v", err)
	})
}

// TestCheckMustBeFirst: PostgreSQL tells whether the transaction has read before.
func TestCheckMustBeFirst(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		s.withThings(t)
		err := s.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
			return inTransaction(ctx, s.db, func(tx *sql.Tx) error {
				require.NoError(t, tx.QueryRow("SELECT n FROM things WHERE k = 'a'").Scan(new(int)))
				return check(tx, func() error { t.Error("the write ran"); return nil })
			})
		})(ctx(t), intents(t, 3, 10))
		require.ErrorContains(t, err, "first statement")
		require.True(t, client.IsRolledBack(err))
	})
}

func TestWriteWithoutCheck(t *testing.T) {
	s := newSQLite(t).withThings(t)
	for name, fn := range map[string]func(ctx context.Context, check sqlfence.Check) error{
		"forgotten": func(context.Context, sqlfence.Check) error { return nil },
		"not in a transaction": func(ctx context.Context, check sqlfence.Check) error {
			require.ErrorContains(t, check(s.db, func() error { t.Error("the write ran"); return nil }), "is not a transaction")
			return nil // ignores the error
		},
	} {
		in := intents(t, 3, 10)
		require.ErrorContains(t, s.WriteVia(fn)(ctx(t), in), "did not check the fence", name)
		require.True(t, in.OutcomeUnknown(), name)
	}
}

// TestImplicitCommitOfBegunTransaction: as with Write, the outcome is unknown.
func TestImplicitCommitOfBegunTransaction(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		for _, name := range []string{"WriteTx", "WriteVia"} {
			in := intents(t, 3, 10)
			err := writers(s)[name](func(ctx context.Context, tx sqlfence.ExecQuerier) error {
				_, err := tx.ExecContext(ctx, "CREATE TABLE "+name+" (n integer)")
				return errors.Join(err, errors.New("oops"))
			})(ctx(t), in)
			require.False(t, client.IsRolledBack(err), name)
			require.True(t, in.OutcomeUnknown(), name)
		}
	})
}

// TestTransactionInsideAnother: the fence uses the sql.Tx that other packages wrap. GORM would prepare and keep each of the
// fence's statements.
func TestTransactionInsideAnother(t *testing.T) {
	s := newSQLite(t).withThings(t)
	err := s.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
		return inTransaction(ctx, s.db, func(tx *sql.Tx) error {
			return check(&preparing{Tx: tx}, func() error { return add(ctx, tx) })
		})
	})(ctx(t), intents(t, 3, 10))
	require.NoError(t, err)
	require.EqualValues(t, 1, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"))
}

// preparing rejects all statements.
type preparing struct {
	Tx interface {
		sqlfence.Transaction
		StmtContext(ctx context.Context, stmt *sql.Stmt) *sql.Stmt
	}
}

func (p *preparing) Commit() error { return errors.New("called") }

func (p *preparing) ExecContext(context.Context, string, ...any) (sql.Result, error) {
	return nil, errors.New("called")
}

func (p *preparing) QueryContext(context.Context, string, ...any) (*sql.Rows, error) {
	return nil, errors.New("called")
}
