package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

func exec(t *testing.T, tx sqlfence.Tx, query string) error {
	_, err := tx.ExecContext(ctx(t), query)
	return err
}

// TestSchedule_U3_ErrorAfterImplicitCommit: 1. a write changes a value. 2. DDL commits that. 3. The write fails. Taken
// for a rollback, the caller would repeat the write.
func TestSchedule_U3_ErrorAfterImplicitCommit(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		run(t, s.db, "CREATE PROCEDURE pay() BEGIN COMMIT; START TRANSACTION; END")
		oops := client.RolledBack(errors.New("oops")) // the write cannot know better
		for _, parameters := range []string{"", "autocommit=0", "clientFoundRows=true&autocommit=0"} {
			f := s.with(t, parameters)
			for i, q := range []string{"CREATE TABLE IF NOT EXISTS other (n integer)", "TRUNCATE other", "CALL pay()", "COMMIT", "START TRANSACTION", "SET autocommit = 1", "ALTER TABLE no_such_table ADD n integer"} {
				if q == "SET autocommit = 1" && parameters == "" {
					continue // does nothing
				}
				for _, next := range []string{"", "UPDATE things SET n = -1 WHERE k = 'b'"} {
					in := intents(t, 3, 10)
					err := f.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
						_, err := tx.ExecContext(ctx(t), "UPDATE things SET n = ? WHERE k = 'a'", i+1)
						require.NoError(t, err)
						_ = exec(t, tx, q)
						if next != "" {
							require.ErrorContains(t, exec(t, tx, next), "ended the transaction", "%s: this would be committed without the fence", q)
						}
						return oops
					})
					require.ErrorIs(t, err, oops, q)
					require.False(t, client.IsRolledBack(err), "%s, %s: %v", parameters, q, err)
					require.True(t, in.OutcomeUnknown(), q)
					require.EqualValues(t, i+1, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"), q)
					require.Zero(t, number(t, s.db, "SELECT n FROM things WHERE k = 'b'"), q)
				}
			}
			// These do not commit.
			for _, q := range []string{"CREATE TABEL other (n integer)", "SET @a = 1", "DO 1"} {
				err := f.InTx(ctx(t), intents(t, 3, 10), func(tx sqlfence.Tx) error {
					require.NoError(t, exec(t, tx, "UPDATE things SET n = 99 WHERE k = 'a'"))
					_ = exec(t, tx, q)
					return errors.New("oops")
				})
				require.True(t, client.IsRolledBack(err), "%s: %v", q, err)
				require.NoError(t, f.InTx(ctx(t), intents(t, 3, 10), func(tx sqlfence.Tx) error {
					_ = exec(t, tx, q)
					return exec(t, tx, "UPDATE things SET n = 0 WHERE k = 'a'")
				}))
				require.Zero(t, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"), q)
			}
		}
	})
}

// deadlock makes the server roll back a write, whose last statement is query. It returns the error of InTx.
func deadlock(t *testing.T, s *source, last func(tx sqlfence.Tx) error) error {
	// The other transaction has changed more rows, so the server chooses the write.
	other, err := s.db.Begin()
	require.NoError(t, err)
	defer func() { _ = other.Rollback() }()
	for i := range 50 {
		_, err := other.Exec("INSERT INTO things VALUES (?, 0)", i)
		require.NoError(t, err)
	}
	waiting := make(chan error, 1)
	err = s.InTx(ctx(t), intents(t, 3, 10), func(tx sqlfence.Tx) error {
		require.NoError(t, exec(t, tx, "UPDATE things SET n = 2 WHERE k = 'b'"))
		go func() {
			_, err := other.Exec("UPDATE things SET n = 1 WHERE k = 'b'")
			waiting <- err
		}()
		return last(tx)
	})
	require.NoError(t, <-waiting)
	return err
}

// TestDeadlockIsAConflict, whether the write returns the error or ignores it, and also if the error arrives only with
// the rows of a query.
func TestDeadlockIsAConflict(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		conflict := func(last func(tx sqlfence.Tx) error) {
			t.Helper()
			err := deadlock(t, s, last)
			require.True(t, client.IsConflict(err), "%v", err)
			require.Zero(t, number(t, s.db, "SELECT sum(n) FROM things"), "a statement was committed without the fence")
		}
		conflict(func(tx sqlfence.Tx) error { return exec(t, tx, "UPDATE things SET n = 2 WHERE k = '0'") })
		conflict(func(tx sqlfence.Tx) error { _ = exec(t, tx, "UPDATE things SET n = 2 WHERE k = '0'"); return nil })
		late := func(tx sqlfence.Tx) error {
			rows, err := tx.QueryContext(ctx(t), "SELECT k FROM things ORDER BY k FOR UPDATE")
			if err != nil {
				return err
			}
			defer rows.Close()
			for rows.Next() {
			}
			return rows.Err()
		}
		conflict(late)
		err := deadlock(t, s, func(tx sqlfence.Tx) error {
			require.Error(t, late(tx))
			require.ErrorContains(t, exec(t, tx, "UPDATE things SET n = 3 WHERE k = 'a'"), "ended the transaction")
			return nil
		})
		require.True(t, client.IsRolledBack(err), "%v", err)
		require.Zero(t, number(t, s.db, "SELECT sum(n) FROM things"), "a statement was committed without the fence")
	})
}

// TestChangedSnapshotIsAConflict: with the snapshot isolation of MariaDB, a row that changed after the snapshot
// cannot be changed.
func TestChangedSnapshotIsAConflict(t *testing.T) {
	if !database.MariaDB.Wanted(t) {
		return
	}
	s := newMySQL(t, database.MariaDB.New(t).DSN(""))
	f := s.with(t, "innodb_snapshot_isolation=1")
	err := f.InTx(ctx(t), intents(t, 3, 10), func(tx sqlfence.Tx) error {
		require.NoError(t, tx.QueryRowContext(ctx(t), "SELECT n FROM things WHERE k = 'a'").Scan(new(int)))
		run(t, s.db, "UPDATE things SET n = 5 WHERE k = 'a'")
		return exec(t, tx, "UPDATE things SET n = n + 1 WHERE k = 'a'")
	})
	require.ErrorContains(t, err, "1020")
	require.True(t, client.IsConflict(err), "%v", err)
}

// TestLockTimeoutEndsOneStatement: the write goes on, unless the server is set to roll back.
func TestLockTimeoutEndsOneStatement(t *testing.T) {
	for name, kind := range mysqls {
		for _, rollsBack := range []bool{false, true} {
			t.Run(name+map[bool]string{true: " that rolls back"}[rollsBack], func(t *testing.T) {
				if !kind.Wanted(t) {
					return
				}
				var dsn string
				if rollsBack {
					dsn = ownServer(t, kind, "innodb_rollback_on_timeout=1")
				} else {
					dsn = kind.New(t).DSN("")
				}
				s := newMySQL(t, dsn).with(t, "innodb_lock_wait_timeout=1")
				other, err := s.db.Begin()
				require.NoError(t, err)
				defer func() { _ = other.Rollback() }()
				_, err = other.Exec("UPDATE things SET n = 1 WHERE k = 'b'")
				require.NoError(t, err)
				write := func(returnsError bool) error {
					return s.InTx(ctx(t), intents(t, 3, 10), func(tx sqlfence.Tx) error {
						require.NoError(t, exec(t, tx, "UPDATE things SET n = n + 1 WHERE k = 'a'"))
						err := exec(t, tx, "UPDATE things SET n = 2 WHERE k = 'b'")
						require.ErrorContains(t, err, "1205")
						if returnsError {
							return err
						}
						return exec(t, tx, "UPDATE things SET n = n + 1 WHERE k = 'a'")
					})
				}
				err = write(true)
				require.True(t, client.IsRolledBack(err), "%v", err)
				require.Equal(t, rollsBack, client.IsConflict(err), "%v", err)
				err = write(false)
				if rollsBack {
					require.True(t, client.IsRolledBack(err), "%v", err)
					require.Zero(t, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"))
				} else {
					require.NoError(t, err)
					require.EqualValues(t, 2, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"))
				}
			})
		}
	}
}

// ownServer starts a server with these settings, and returns the address of a new database.
func ownServer(t *testing.T, kind *database.Kind, settings ...string) (dsn string) {
	_, dsn = startServer(t, kind, settings...)
	return dsn
}

func startServer(t *testing.T, kind *database.Kind, settings ...string) (server *database.Server, dsn string) {
	server, err := kind.Start(settings...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Stop()) })
	db, err := sql.Open("mysql", server.DSN(""))
	require.NoError(t, err)
	defer db.Close()
	_, err = db.ExecContext(context.Background(), "CREATE DATABASE shop")
	require.NoError(t, err)
	return server, server.DSN("shop")
}
