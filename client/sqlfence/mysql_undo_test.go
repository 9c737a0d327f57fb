package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// onEngines runs a test with each way to write, and with the table things in each engine that has no transactions. The table
// stock is one of InnoDB.
func onEngines(t *testing.T, test func(t *testing.T, s *source, writer func(statements) client.WriteFunc)) {
	onMySQL(t, func(t *testing.T, s *source) {
		run(t, s.db, "CREATE TABLE stock (id integer PRIMARY KEY, n integer)", "INSERT INTO stock VALUES (1, 0), (2, 0)")
		t.Cleanup(func() { run(t, s.db, "DROP TABLE IF EXISTS things, log") }) // the fences of other tests would see them
		engines := []string{"MyISAM"}
		if strings.HasSuffix(t.Name(), "mariadb") {
			engines = append(engines, "Aria")
		}
		for _, engine := range engines {
			run(t, s.db, "ALTER TABLE things ENGINE = "+engine)
			s.Fence = *s.fence(sqlfence.Options{}) // the former one remembers the engines
			for name, writer := range writers(s) {
				t.Run(engine+"/"+name, func(t *testing.T) { test(t, s, writer) })
			}
		}
	})
}

func sell(ctx context.Context, tx sqlfence.ExecQuerier, id int) error {
	_, err := tx.ExecContext(ctx, "UPDATE stock SET n = n - 1 WHERE id = ?", id)
	return err
}

// TestSchedule_U3_RollbackOnlyWarns: a write that keeps to InnoDB is still rolled back for certain.
func TestSchedule_U3_RollbackOnlyWarns(t *testing.T) {
	onEngines(t, func(t *testing.T, s *source, writer func(statements) client.WriteFunc) {
		grown, err := failedUpdate(t, s, []string{"k"}, writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
			return errors.Join(add(ctx, tx), sell(ctx, tx, 1), errSoldOut)
		}), client.RestoreAssumingAtomicWrite())
		requireUnknown(t, err)
		require.ErrorIs(t, err, errSoldOut)
		require.ErrorContains(t, err, "without transactions")
		require.EqualValues(t, 1, grown)

		err = writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
			return errors.Join(sell(ctx, tx, 1), errSoldOut)
		})(ctx(t), intents(t, 3, 10))
		require.True(t, client.IsRolledBack(err), "%v", err)
		require.Zero(t, number(t, s.db, "SELECT sum(n) FROM stock"))
	})
}

// TestWarningThatServerDoesNotList: the server lists at most max_error_count warnings.
func TestWarningThatServerDoesNotList(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		t.Cleanup(func() { run(t, s.db, "DROP TABLE things") })
		for _, engine := range []string{"InnoDB", "MyISAM"} {
			run(t, s.db, "ALTER TABLE things ENGINE = "+engine)
			for name, writer := range writers(s.with(t, "max_error_count=0")) {
				before := number(t, s.db, "SELECT sum(n) FROM things")
				err := writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
					return errors.Join(add(ctx, tx), errSoldOut)
				})(ctx(t), intents(t, 3, 10))
				require.ErrorIs(t, err, errSoldOut)
				undone := number(t, s.db, "SELECT sum(n) FROM things") == before
				require.Equal(t, engine == "InnoDB", undone, "%s, %s", engine, name)
				require.Equal(t, undone, client.IsRolledBack(err), "%s, %s: %v", engine, name, err)
			}
		}
	})
}

// TestDeadlockAfterLastingChangeIsNoConflict: Update would repeat the change.
func TestDeadlockAfterLastingChangeIsNoConflict(t *testing.T) {
	onEngines(t, func(t *testing.T, s *source, writer func(statements) client.WriteFunc) {
		for _, lasting := range []bool{true, false} {
			// The server chooses as its victim the transaction with fewer changes, if both have lasting ones or neither has.
			other, err := s.db.Begin()
			require.NoError(t, err)
			run(t, s.db, "CREATE TABLE IF NOT EXISTS log (n integer) ENGINE = MyISAM")
			_, err = other.Exec("INSERT INTO log VALUES (1)")
			require.NoError(t, err)
			for id := range 50 {
				_, err := other.Exec("INSERT INTO stock VALUES (?, 0)", 10+id)
				require.NoError(t, err)
			}
			require.NoError(t, sell(ctx(t), other, 2))
			waiting, long := make(chan error, 1), ctx(t)
			err = writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
				if lasting {
					require.NoError(t, add(ctx, tx))
				}
				require.NoError(t, sell(ctx, tx, 1))
				go func() { waiting <- sell(long, other, 1) }()
				return sell(ctx, tx, 2)
			})(ctx(t), intents(t, 3, 10))
			require.NoError(t, errors.Join(<-waiting, other.Rollback()))
			require.ErrorContains(t, err, "1213")
			require.Equal(t, !lasting, client.IsRolledBack(err), "%v", err)
			require.Equal(t, !lasting, client.IsConflict(err), "%v", err)
		}
	})
}

// TestLostConnectionAfterLastingChange: no warning can be read.
func TestLostConnectionAfterLastingChange(t *testing.T) {
	onEngines(t, func(t *testing.T, s *source, writer func(statements) client.WriteFunc) {
		grown, err := failedUpdate(t, s, []string{"k"}, writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
			require.NoError(t, add(ctx, tx))
			short, cancel := context.WithTimeout(ctx, 50*time.Millisecond) // its end makes the driver close the connection
			defer cancel()
			_, err := tx.ExecContext(short, "SELECT SLEEP(1)")
			return errors.Join(err, errSoldOut)
		}), client.RestoreAssumingAtomicWrite())
		requireUnknown(t, err)
		require.EqualValues(t, 1, grown)
	})
}

// timedOut is a write whose deadline closes its connection. It then calls after.
func timedOut(after func()) statements {
	return func(ctx context.Context, tx sqlfence.ExecQuerier) error {
		defer after()
		short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		_, err := tx.ExecContext(short, "SELECT SLEEP(1)")
		return err
	}
}

func TestVerdictNeedsNoConnection(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		s.db.SetMaxOpenConns(1)
		taken := make(chan *sql.Conn, 1)
		var waits int64
		err := writers(s)["Write"](timedOut(func() {
			go func() { // another request takes the pool's next connection
				conn, _ := s.db.Conn(t.Context())
				taken <- conn
			}()
			time.Sleep(50 * time.Millisecond)
			waits = s.db.Stats().WaitCount
		}))(ctx(t), intents(t, 3, 10))
		require.True(t, client.IsRolledBack(err), "%v", err)
		require.Equal(t, waits, s.db.Stats().WaitCount)
		require.NoError(t, (<-taken).Close())
	})
}

func TestTableWithoutTransactionsInAnotherDatabase(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		run(t, s.db, "CREATE DATABASE archive", "CREATE TABLE archive.log (n integer) ENGINE = MyISAM")
		t.Cleanup(func() { run(t, s.db, "DROP DATABASE archive") })
		require.Eventually(t, func() bool { // the fence learns of it in the background
			return !client.IsRolledBack(writers(s)["Write"](timedOut(func() {}))(ctx(t), intents(t, 3, 10)))
		}, 2*time.Minute, 500*time.Millisecond)
	})
}

func TestTemporaryTableKeepsARollbackCertain(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		for name, writer := range writers(s) {
			err := writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
				for _, q := range []string{"CREATE TEMPORARY TABLE scratch (n integer)", "INSERT INTO scratch VALUES (1)", "DROP TEMPORARY TABLE scratch"} {
					_, err := tx.ExecContext(ctx, q)
					require.NoError(t, err)
				}
				return errors.Join(add(ctx, tx), errSoldOut)
			})(ctx(t), intents(t, 3, 10))
			require.True(t, client.IsRolledBack(err), "%s: %v", name, err)
			require.Zero(t, number(t, s.db, "SELECT sum(n) FROM things"))
		}
	})
}
