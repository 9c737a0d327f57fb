package sqlfence_test

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// onMySQL runs a test with MariaDB and, if the tests have it, with MySQL. The table is named things.
func onMySQL(t *testing.T, test func(t *testing.T, s *source)) {
	for name, kind := range mysqls {
		t.Run(name, func(t *testing.T) {
			if kind.Wanted(t) {
				test(t, newMySQL(t, kind.New(t).DSN("")))
			}
		})
	}
}

var mysqls = map[string]*database.Kind{"mariadb": database.MariaDB, "mysql": database.MySQL}

func newMySQL(t *testing.T, dsn string) *source {
	db := open(t, "mysql", dsn)
	run(t, db, "CREATE TABLE things (k varchar(20) PRIMARY KEY, n integer NOT NULL)", "INSERT INTO things VALUES ('a', 0), ('b', 0)")
	fence := func(o sqlfence.Options) *sqlfence.Fence { return sqlfence.MySQL(db, o) }
	s := &source{db: db, dsn: dsn, Fence: *fence(sqlfence.Options{}), fence: fence}
	return s.installed(t)
}

// with returns the same database through connections with other parameters.
func (s *source) with(t *testing.T, parameters string) *source {
	db := open(t, "mysql", s.dsn+"?"+parameters)
	fence := func(o sqlfence.Options) *sqlfence.Fence { return sqlfence.MySQL(db, o) }
	return &source{db: db, Fence: *fence(sqlfence.Options{}), fence: fence}
}

// asUser returns the same database for a user with the rights that the documentation names.
func (s *source) asUser(t *testing.T) *source {
	var name string
	require.NoError(t, s.db.QueryRow("SELECT DATABASE()").Scan(&name))
	run(t, s.db, "CREATE USER u"+name, "GRANT SELECT, UPDATE ON leasecache_fence TO u"+name, "GRANT SELECT, UPDATE ON things TO u"+name)
	user := *s
	user.dsn = strings.Replace(s.dsn, "root@", "u"+name+"@", 1)
	return user.with(t, "")
}

func run(t *testing.T, db *sql.DB, statements ...string) {
	t.Helper()
	for _, q := range statements {
		_, err := db.Exec(q)
		require.NoError(t, err, q)
	}
}

func number(t *testing.T, db *sql.DB, query string) (n int64) {
	t.Helper()
	require.NoError(t, db.QueryRow(query).Scan(&n))
	return n
}

// TestDeadlockEndsWrite: the server rolls back the whole transaction. Later statements would be committed at once,
// without the fence.
func TestDeadlockEndsWrite(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		// The other transaction has changed more rows, so the server rolls back the write.
		other, err := s.db.Begin()
		require.NoError(t, err)
		defer func() { _ = other.Rollback() }()
		for i := range 50 {
			_, err := other.Exec("INSERT INTO things VALUES (?, 0)", i)
			require.NoError(t, err)
		}
		_, err = other.Exec("UPDATE things SET n = 1 WHERE k = 'a'")
		require.NoError(t, err)
		in := intents(t, 3, 10)
		waiting := make(chan error, 1)
		err = s.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
			_, err := tx.ExecContext(ctx(t), "UPDATE things SET n = 2 WHERE k = 'b'")
			require.NoError(t, err)
			go func() {
				time.Sleep(100 * time.Millisecond)
				_, err := other.Exec("UPDATE things SET n = 1 WHERE k = 'b'")
				waiting <- err
			}()
			_, err = tx.ExecContext(ctx(t), "UPDATE things SET n = 2 WHERE k = 'a'")
			var me *mysql.MySQLError
			require.ErrorAs(t, err, &me)
			require.EqualValues(t, 1213, me.Number)
			require.NoError(t, <-waiting)
			require.NoError(t, other.Commit())
			_, err = tx.ExecContext(ctx(t), "UPDATE things SET n = 3 WHERE k = 'a'")
			require.ErrorContains(t, err, "ended the transaction")
			_, err = tx.QueryContext(ctx(t), "SELECT 1")
			require.Error(t, err)
			require.Error(t, tx.QueryRowContext(ctx(t), "SELECT 1").Scan(new(int)))
			return nil // ignores the errors
		})
		require.True(t, client.IsRolledBack(err), "%v", err)
		require.False(t, in.OutcomeUnknown())
		require.EqualValues(t, 2, number(t, s.db, "SELECT sum(n) FROM things"))
		require.NoError(t, s.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
			_, err := tx.ExecContext(ctx(t), "INSERT INTO things VALUES ('a', 7)")
			require.Error(t, err, "a violated constraint does not end the write")
			_, err = tx.ExecContext(ctx(t), "UPDATE things SET n = 4 WHERE k = 'a'")
			return err
		}))
		require.EqualValues(t, 4, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"))
	})
}

// TestImplicitCommitIsUnknownOutcome: DDL commits the earlier statements, and releases the lock on the fence.
func TestImplicitCommitIsUnknownOutcome(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		for _, q := range []string{"CREATE TABLE other (n integer)", "TRUNCATE other", "COMMIT", "ROLLBACK"} {
			in := intents(t, 3, 10)
			err := s.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
				_, err := tx.ExecContext(ctx(t), q)
				return err
			})
			require.ErrorContains(t, err, "ended before COMMIT", q)
			require.False(t, client.IsRolledBack(err), q)
			require.True(t, in.OutcomeUnknown(), q)
		}
		require.NoError(t, s.InTx(ctx(t), intents(t, 3, 10), func(sqlfence.Tx) error { return nil }))
	})
}

// TestTransactionLeftOpenIsNotCommitted: START TRANSACTION on the same connection would commit it.
func TestTransactionLeftOpenIsNotCommitted(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		s.db.SetMaxOpenConns(1)
		for _, level := range []sql.IsolationLevel{sql.LevelDefault, sql.LevelReadCommitted} {
			for i, use := range []func(f *sqlfence.Fence) error{
				func(f *sqlfence.Fence) error {
					return f.InTx(ctx(t), intents(t, 3, 100), func(sqlfence.Tx) error { return nil })
				},
				func(f *sqlfence.Fence) error { return f.Read(ctx(t), func(sqlfence.Tx) error { return nil }) },
				func(f *sqlfence.Fence) error { return f.Fence(ctx(t), cluster, 3, 1) },
			} {
				f := s.fence(sqlfence.Options{Isolation: level})
				require.NoError(t, f.Installed(ctx(t), cluster, shards)) // or its question about engines could get the connection
				conn, err := s.db.Conn(ctx(t))
				require.NoError(t, err)
				for _, q := range []string{"START TRANSACTION", "UPDATE things SET n = 9"} {
					_, err := conn.ExecContext(ctx(t), q)
					require.NoError(t, err)
				}
				require.NoError(t, conn.Close())
				if err := use(f); i == 0 && level == sql.LevelDefault {
					require.NoError(t, err, "this write begins with a ROLLBACK")
				} else {
					require.ErrorContains(t, err, "left open")
				}
				require.NoError(t, use(f))
				require.Zero(t, number(t, s.db, "SELECT sum(n) FROM things"))
			}
		}
	})
}

// TestSchedule_H10g_MariaDBFenceIsDurable: an acknowledged fence is on disk, whatever the server's setting for
// COMMIT, and whether or not the fence changed the row.
func TestSchedule_H10g_MariaDBFenceIsDurable(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		// position reads from the report of the engine. MySQL's status variables are older than the question.
		position := func(name string) int64 {
			var report string
			require.NoError(t, s.db.QueryRow("SHOW ENGINE INNODB STATUS").Scan(new(string), new(string), &report))
			found := regexp.MustCompile(name + ` +(\d+)`).FindStringSubmatch(report)
			require.NotNil(t, found, report)
			lsn, err := strconv.ParseInt(found[1], 10, 64)
			require.NoError(t, err)
			return lsn
		}
		// The server writes its log once a second, and at once for a new table. This keeps the test fast.
		stop := make(chan struct{})
		var others sync.WaitGroup
		defer others.Wait()
		defer close(stop)
		others.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(100 * time.Millisecond):
				}
				if _, err := s.db.Exec(fmt.Sprintf("CREATE TABLE other%d (n integer)", i)); err != nil {
					t.Error(err)
					return
				}
			}
		})
		found := s.with(t, "clientFoundRows=true") // the driver counts found rows, not changed ones
		found.db.SetMaxOpenConns(1)
		user := s.asUser(t) // cannot make the server write its log
		for _, flush := range []string{"1", "0", "2"} {
			run(t, s.db, "SET GLOBAL innodb_flush_log_at_trx_commit = "+flush)
			t.Cleanup(func() { run(t, s.db, "SET GLOBAL innodb_flush_log_at_trx_commit = 1") })
			for i, token := range []uint64{20, 20, 20, 10, 30, 30} {
				f := []*source{s, found, user}[i%3]
				run(t, s.db, "UPDATE things SET n = n + 1")
				before := position("Log sequence number")
				require.NoError(t, f.Fence.Fence(ctx(t), cluster, 3, token))
				require.Greater(t, position("Log flushed up to"), before, "flush %s, token %d", flush, token)
			}
			require.EqualValues(t, 30, s.row(t, 3))
			run(t, s.db, "UPDATE leasecache_fence SET token = 0")
		}
	})
}

// TestTableWithoutRowLocks: such a table cannot hold a fence.
func TestTableWithoutRowLocks(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		run(t, s.db, "ALTER TABLE leasecache_fence ENGINE=MyISAM")
		require.ErrorContains(t, s.Fence.Fence(ctx(t), cluster, 3, 1), "ENGINE=InnoDB")
		require.ErrorContains(t, s.Install(ctx(t), cluster, 4), "ENGINE=InnoDB")
		run(t, s.db, "ALTER TABLE leasecache_fence ENGINE=InnoDB")
		require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 1))
	})
}

// TestReadOnlyServerIsRejected, even if the user may write to it.
func TestReadOnlyServerIsRejected(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		run(t, s.db, "SET GLOBAL read_only = 1")
		t.Cleanup(func() { run(t, s.db, "SET GLOBAL read_only = 0") })
		require.ErrorIs(t, s.Fence.Fence(ctx(t), cluster, 3, 1), sqlfence.ErrReplica)
		require.ErrorIs(t, s.Install(ctx(t), cluster, 17), sqlfence.ErrReplica)
		require.ErrorIs(t, s.Read(ctx(t), func(sqlfence.Tx) error { t.Error("the load ran"); return nil }), sqlfence.ErrReplica)
	})
}

// TestLockTimeoutOfSessionIsRestored, because the session returns to the pool.
func TestLockTimeoutOfSessionIsRestored(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		s.db.SetMaxOpenConns(1)
		run(t, s.db, "SET SESSION innodb_lock_wait_timeout = 33")
		id := number(t, s.db, "SELECT CONNECTION_ID()")
		require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 1))
		require.EqualValues(t, 33, number(t, s.db, "SELECT @@SESSION.innodb_lock_wait_timeout"))
		require.Equal(t, id, number(t, s.db, "SELECT CONNECTION_ID()"))
	})
}

// TestSchedule_U3_MariaDBCommitTimeout: the outcome is unknown. A lock on all tables delays the COMMIT.
func TestSchedule_U3_MariaDBCommitTimeout(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		admin, err := s.db.Conn(ctx(t))
		require.NoError(t, err)
		defer admin.Close()
		hasty := s.fence(sqlfence.Options{CommitTimeout: 200 * time.Millisecond})
		in := intents(t, 3, 10)
		locked := make(chan error, 1)
		start := time.Now()
		err = hasty.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
			_, err := tx.ExecContext(ctx(t), "UPDATE things SET n = 5 WHERE k = 'a'")
			c, cancel := context.WithTimeout(ctx(t), 10*time.Second)
			t.Cleanup(cancel)
			_, lockErr := admin.ExecContext(c, "FLUSH TABLES WITH READ LOCK")
			locked <- lockErr
			return err
		})
		require.NoError(t, <-locked)
		require.Error(t, err)
		require.False(t, client.IsRolledBack(err), "%v", err)
		require.True(t, in.OutcomeUnknown())
		require.Less(t, time.Since(start), 10*time.Second)
		_, err = admin.ExecContext(ctx(t), "UNLOCK TABLES")
		require.NoError(t, err)
		// The fence waits for the end of the transaction, so the value does not change afterwards.
		require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 20))
		n := number(t, s.db, "SELECT n FROM things WHERE k = 'a'")
		time.Sleep(200 * time.Millisecond)
		require.Equal(t, n, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"))
	})
}

func TestReadOnlySessionStopsOnlyWrites(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		setting := "transaction_read_only=1"
		if strings.HasSuffix(t.Name(), "mariadb") {
			setting = "tx_read_only=1"
		}
		frozen := s.with(t, setting)
		for name, writer := range writers(frozen) {
			err := writer(add)(ctx(t), intents(t, 3, 10))
			require.ErrorContains(t, err, "READ ONLY", name)
			require.True(t, client.IsRolledBack(err), "%s: %v", name, err)
		}
		require.Zero(t, number(t, s.db, "SELECT sum(n) FROM things"))
		require.NoError(t, frozen.Install(ctx(t), cluster, shards))
		require.NoError(t, frozen.Installed(ctx(t), cluster, shards))
		require.NoError(t, frozen.Fence.Fence(ctx(t), cluster, 3, 20))
	})
}
