package sqlfence_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"modernc.org/sqlite"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// interrupt is called by the SQL function of that name. A timeout instead could end before the statement begins.
var interrupt context.CancelFunc

func init() {
	sqlite.MustRegisterScalarFunction("interrupt", 0, func(*sqlite.FunctionContext, []driver.Value) (driver.Value, error) {
		interrupt()
		return nil, nil
	})
}

// TestInterruptedStatementEndsWrite: SQLite rolls back the transaction, and later statements would be committed
// without the fence.
func TestInterruptedStatementEndsWrite(t *testing.T) {
	s := newSQLite(t).installed(t)
	in := intents(t, 3, 10)
	err := s.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
		require.NoError(t, set(ctx(t), 1)(tx))
		var interrupted context.Context
		interrupted, interrupt = context.WithCancel(ctx(t))
		_, err := tx.ExecContext(interrupted, `INSERT INTO value
			WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 1000000000)
			SELECT 'k' || n, n FROM c WHERE n < 10 OR interrupt() IS NULL`)
		require.ErrorIs(t, err, context.Canceled)
		_, err = tx.ExecContext(ctx(t), "UPDATE value SET n = 2")
		require.ErrorContains(t, err, "ended the transaction")
		_, err = tx.QueryContext(ctx(t), "SELECT 1")
		require.Error(t, err)
		var n int
		require.Error(t, tx.QueryRowContext(ctx(t), "SELECT 1").Scan(&n))
		return nil // ignores the errors
	})
	require.Error(t, err)
	require.True(t, client.IsRolledBack(err))
	require.False(t, in.OutcomeUnknown())
	require.Zero(t, s.value(t))
	require.NoError(t, s.InTx(ctx(t), in, set(ctx(t), 3)))
}

// TestConstraintThatRollsBackEndsWrite: 1. a constraint rolls back the transaction. 2. The write ignores its error.
// 3. The next statement would be committed without the fence.
func TestConstraintThatRollsBackEndsWrite(t *testing.T) {
	s := newSQLite(t).installed(t)
	run(t, s.db, "CREATE TABLE once (n INTEGER UNIQUE ON CONFLICT ROLLBACK)", "INSERT INTO once VALUES (1)")
	for _, q := range []string{"INSERT INTO once VALUES (1)", "INSERT OR ROLLBACK INTO value VALUES ('k', 1)"} {
		for _, next := range []bool{true, false} {
			in := intents(t, 3, 10)
			err := s.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
				require.NoError(t, set(ctx(t), 1)(tx))
				_, err := tx.ExecContext(ctx(t), q)
				require.ErrorContains(t, err, "constraint")
				if next {
					require.ErrorContains(t, set(ctx(t), 2)(tx), "ended the transaction")
				}
				return nil // ignores the errors
			})
			require.True(t, client.IsRolledBack(err), "%v", err)
			require.False(t, in.OutcomeUnknown())
			require.Zero(t, s.value(t))
		}
	}
}

// TestBusyDatabaseIsAConflict: without WAL mode, a reader keeps a writer from its COMMIT.
func TestBusyDatabaseIsAConflict(t *testing.T) {
	db := open(t, "sqlite", filepath.Join(t.TempDir(), "source.db"))
	s := newSource(t, db, func(o sqlfence.Options) *sqlfence.Fence { return sqlfence.SQLite(db, o) }).installed(t)
	reader, err := s.db.Begin()
	require.NoError(t, err)
	require.NoError(t, reader.QueryRow("SELECT n FROM value").Scan(new(int)))
	err = s.InTx(ctx(t), intents(t, 3, 10), set(ctx(t), 1))
	require.True(t, client.IsConflict(err), "%v", err)
	require.NoError(t, reader.Rollback())
	require.NoError(t, s.InTx(ctx(t), intents(t, 3, 10), set(ctx(t), 2)))
	require.Equal(t, 2, s.value(t))
}

func TestConstraintDoesNotEndWrite(t *testing.T) {
	s := newSQLite(t).installed(t)
	require.NoError(t, s.InTx(ctx(t), intents(t, 3, 10), func(tx sqlfence.Tx) error {
		_, err := tx.ExecContext(ctx(t), "INSERT INTO value VALUES ('k', 1)")
		require.Error(t, err)
		return set(ctx(t), 4)(tx)
	}))
	require.Equal(t, 4, s.value(t))
}

// TestSchedule_U3_ErrorsOfSQLiteCommit: after a deferred constraint the transaction is still open, and its rollback
// proves that nothing was committed. If there is no transaction left, the outcome is unknown.
func TestSchedule_U3_ErrorsOfSQLiteCommit(t *testing.T) {
	s := newSQLite(t).installed(t)
	s.db.SetMaxOpenConns(1)
	for _, q := range []string{
		"PRAGMA foreign_keys = ON",
		"CREATE TABLE parent (n INTEGER PRIMARY KEY)",
		"CREATE TABLE child (n INTEGER REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
	} {
		_, err := s.db.Exec(q)
		require.NoError(t, err)
	}
	in := intents(t, 3, 10)
	err := s.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
		_, err := tx.ExecContext(ctx(t), "INSERT INTO child VALUES (1)")
		return errors.Join(err, set(ctx(t), 1)(tx))
	})
	require.Error(t, err)
	require.True(t, client.IsRolledBack(err), "%v", err)
	require.Zero(t, s.value(t))

	err = s.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
		_, err := tx.ExecContext(ctx(t), "COMMIT") // a Tx must not do this
		return err
	})
	require.Error(t, err)
	require.False(t, client.IsRolledBack(err))
	require.True(t, in.OutcomeUnknown())
	require.NoError(t, s.InTx(ctx(t), intents(t, 3, 10), set(ctx(t), 2)))
}

// TestFailedCommitLeavesNoTransactionOpen, whoever has begun it: the next user of the connection would read its rows, and
// nobody else could write.
func TestFailedCommitLeavesNoTransactionOpen(t *testing.T) {
	s := newSQLite(t).withThings(t)
	s.db.SetMaxOpenConns(1)
	run(t, s.db, "PRAGMA foreign_keys = ON")
	run(t, s.db, "CREATE TABLE parent (n INTEGER PRIMARY KEY)")
	run(t, s.db, "CREATE TABLE child (n INTEGER REFERENCES parent DEFERRABLE INITIALLY DEFERRED)")
	for name, write := range writers(s) {
		in := intents(t, 3, 10)
		err := write(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
			_, err := tx.ExecContext(ctx, "INSERT INTO child VALUES (1)")
			return errors.Join(err, add(ctx, tx))
		})(ctx(t), in)
		require.ErrorContains(t, err, "FOREIGN KEY", name)
		require.NotEqual(t, client.IsRolledBack(err), in.OutcomeUnknown(), name)
		require.Zero(t, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"), name)
		require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 5), name)
	}
}

// TestReadInsideWriteNeedsConnection: with a pool of one connection, which the write has, the loader gives up. Both end
// with its error, and leave the connection free.
func TestReadInsideWriteNeedsConnection(t *testing.T) {
	s := newSQLite(t)
	s.db.SetMaxOpenConns(1)
	c := newCache(t).client(t, s)
	load := s.Loader(func(ctx context.Context, tx sqlfence.Tx, key string) (client.Value, error) {
		var n string
		err := tx.QueryRowContext(ctx, "SELECT n FROM value WHERE k = ?", key).Scan(&n)
		return client.Value{Data: []byte(n)}, err
	})
	_, err := c.Get(ctx(t), "k", load)
	require.NoError(t, err)
	err = c.Update(ctx(t), []string{"k"}, s.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		if err := set(ctx, 5)(tx); err != nil {
			return err
		}
		_, err := c.Get(ctx, "k", load)
		return err
	}))
	require.ErrorIs(t, err, sqlfence.ErrPoolExhausted)
	require.True(t, client.IsRolledBack(err), "%v", err)
	v, err := c.Get(ctx(t), "k", load)
	require.NoError(t, err)
	require.Equal(t, "0", string(v.Data))
	require.NoError(t, c.Update(ctx(t), []string{"k"}, s.Write(func(ctx context.Context, tx sqlfence.Conn) error { return set(ctx, 6)(tx) })))
}

// TestSchedule_H10g_SQLiteFenceIsDurable: only with synchronous=EXTRA (3) does a commit without WAL mode survive a loss
// of power: the journal that was deleted may come back, and undo it. The connection keeps its own setting.
func TestSchedule_H10g_SQLiteFenceIsDurable(t *testing.T) {
	s := newSQLite(t).installed(t)
	s.db.SetMaxOpenConns(1)
	run(t, s.db, "CREATE TABLE seen (synchronous INTEGER)",
		"CREATE TRIGGER see AFTER UPDATE ON leasecache_fence BEGIN INSERT INTO seen SELECT synchronous FROM pragma_synchronous; END")
	for _, mode := range []string{"WAL", "DELETE", "TRUNCATE", "PERSIST"} {
		run(t, s.db, "PRAGMA journal_mode = "+mode, "PRAGMA synchronous = OFF", "DELETE FROM seen")
		require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 20), mode)
		require.EqualValues(t, 3, number(t, s.db, "SELECT min(synchronous) FROM seen"), mode)
		require.Zero(t, number(t, s.db, "PRAGMA synchronous"), mode)
	}
	for _, mode := range []string{"MEMORY", "OFF"} {
		run(t, s.db, "PRAGMA journal_mode = "+mode)
		require.ErrorContains(t, s.Fence.Fence(ctx(t), cluster, 3, 30), "journal_mode = WAL")
	}
	require.EqualValues(t, 20, s.row(t, 3))
}
