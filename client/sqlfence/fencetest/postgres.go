package fencetest

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// RunPostgres runs the suite, and tests that apply only to PostgreSQL.
func RunPostgres(t *testing.T, open func(t *testing.T) *Database) {
	Run(t, open)
	run(t, open, schedule_H10g_FenceIsDurable, schedule_H10g_FenceWithoutStandby,
		trace_T2_CommitWaitsForStandby, schedule_U3_ErrorsOfPostgresCommit, serializationFailuresAreRollbacks,
		schedule_A4_ReplicaIsRejected, schedule_A4_ProxyReadsFromReplica, schedule_H10l_TwoSchemas, schemaOutsideSearchPath,
		hiddenRowsAreNamed, poolOfTransactions, deadlocksAreConflicts,
		updateOfAllShards, errorsOfDeferredTriggersAreRollbacks,
		readOnlyDefaultStopsWrites, writersLeaveAStandby, schedule_U3_ForeignServerRejectsCommit)
}

func (s *source) exec(t *testing.T, queries ...string) {
	t.Helper()
	for _, q := range queries {
		_, err := s.Admin.Exec(q)
		require.NoError(t, err)
	}
}

// schedule_H10g: a fence that is lost in a crash lets its writer commit after all. So it must be on
// disk when it is acknowledged, whatever the sessions' default is.
func schedule_H10g_FenceIsDurable(t *testing.T, s *source) {
	s.installed(t)
	s.exec(t,
		"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET synchronous_commit = off', current_database()); END $$",
		"CREATE TABLE seen (sync text, lock text)",
		`CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO seen VALUES (current_setting('synchronous_commit'), current_setting('lock_timeout')); RETURN NEW; END $$`,
		"CREATE TRIGGER see AFTER UPDATE ON leasecache_fence FOR EACH ROW EXECUTE FUNCTION see()",
	)
	fence := s.fence(t, sqlfence.Options{}) // new sessions, with the new default
	require.NoError(t, fence.InTx(ctx(t), intents(t, 3, 10), func(tx Tx) error {
		n, err := tx.Int(ctx(t), "SELECT count(*) FROM pg_settings WHERE name = 'synchronous_commit' AND setting = 'off'")
		require.Equal(t, int64(1), n, "the application's own commits keep their setting")
		return err
	}))
	require.NoError(t, fence.Fence(ctx(t), cluster, 3, 20))
	var sync, lock string
	require.NoError(t, s.Admin.QueryRow("SELECT sync, lock FROM seen").Scan(&sync, &lock))
	require.Equal(t, "on", sync)
	require.Equal(t, "4s", lock)
	if f, ok := fence.(retirer); ok {
		require.NoError(t, f.Retire(ctx(t), cluster))
		var rows, durable int
		require.NoError(t, s.Admin.QueryRow("SELECT count(*), count(*) FILTER (WHERE sync = 'on') FROM seen").Scan(&rows, &durable))
		require.Equal(t, []int{1 + shards, 1 + shards}, []int{rows, durable})
	}
}

// standby makes commits wait for a standby that does not exist, or ends that. The setting takes effect
// some time after sessions show it, so an UPDATE tests it.
func (s *source) standby(t *testing.T, name string) {
	t.Helper()
	s.exec(t, "ALTER SYSTEM SET synchronous_standby_names = '"+name+"'", "SELECT pg_reload_conf()")
	if name == "" {
		s.exec(t, "UPDATE things SET n = n") // if it has to wait, the new setting ends that
		return
	}
	require.Eventually(t, func() bool {
		c, cancel := context.WithCancel(ctx(t))
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_, _ = s.Admin.ExecContext(c, "UPDATE things SET n = n")
		}()
		defer func() { cancel(); <-ended }()
		for {
			select {
			case <-ended:
				return false
			default:
			}
			var waits bool
			err := s.Admin.QueryRow("SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')").Scan(&waits)
			if waits || err != nil {
				return err == nil
			}
		}
	}, 20*time.Second, time.Millisecond)
}

// schedule_H10g: if a client cancels a COMMIT that waits for a standby, PostgreSQL replies with success,
// and a warning.
//
//	1: R raises the row; the standby stalls; R's context ends, which cancels the wait. 2: R takes the
//	COMMIT for acknowledged, reads v1 and fills. 3: the standby takes over, without the fence, although no
//	acknowledged commit was lost. 4: W, which the fence had rejected, commits v2.
func schedule_H10g_FenceWithoutStandby(t *testing.T, s *source) {
	s.installed(t)
	t.Cleanup(func() { s.standby(t, "") })
	s.standby(t, "absent")
	c, cancel := context.WithTimeout(ctx(t), 500*time.Millisecond)
	defer cancel()
	start := time.Now()
	require.Error(t, s.Fence.Fence(c, cluster, 3, 20))
	require.Less(t, time.Since(start), 5*time.Second)

	// The same for a writer: its value may be lost, and must not be cached yet.
	in := intents(t, 3, 30)
	err := s.fence(t, sqlfence.Options{CommitTimeout: 300 * time.Millisecond}).InTx(ctx(t), in, set(ctx(t), 1))
	require.Error(t, err)
	require.False(t, client.IsRolledBack(err), "%v", err)
	require.True(t, in.OutcomeUnknown())

	s.standby(t, "")
	require.NoError(t, s.Fence.Fence(ctx(t), cluster, 3, 20))
}

// trace_T2: the commit is in the log but not yet visible, and its writer gets no reply. A fence that did not
// wait for it would allow a fill of the old value.
func trace_T2_CommitWaitsForStandby(t *testing.T, s *source) {
	s.installed(t)
	t.Cleanup(func() { s.standby(t, "") })
	s.standby(t, "absent")
	c, in := ctx(t), intents(t, 3, 10)
	wrote := make(chan error, 1)
	go func() { wrote <- s.InTx(c, in, set(c, 1)) }()
	require.Eventually(t, func() bool {
		var n int
		err := s.Admin.QueryRow(`SELECT count(*) FROM pg_stat_activity a JOIN pg_locks l ON l.pid = a.pid
			WHERE a.wait_event = 'SyncRep' AND l.locktype = 'advisory' AND a.datname = current_database()`).Scan(&n)
		return err == nil && n == 1
	}, 10*time.Second, 10*time.Millisecond)
	require.Zero(t, s.value(t))
	require.ErrorContains(t, s.fence(t, sqlfence.Options{LockTimeout: 200 * time.Millisecond}).Fence(c, cluster, 3, 20), "lock timeout")
	s.standby(t, "")
	require.NoError(t, <-wrote)
	require.NoError(t, s.Fence.Fence(c, cluster, 3, 20))
	require.Equal(t, int64(1), s.value(t))
}

// schedule_U3: errors of COMMIT, and what the database has really done.
func schedule_U3_ErrorsOfPostgresCommit(t *testing.T, s *source) {
	s.installed(t)
	s.exec(t,
		"CREATE TABLE parent (n integer PRIMARY KEY)",
		"CREATE TABLE child (n integer REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
		"CREATE TABLE slow (seconds float)",
		"CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(NEW.seconds); RETURN NEW; END $$",
		"CREATE CONSTRAINT TRIGGER slow AFTER INSERT ON slow DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION slow()",
	)
	in := intents(t, 3, 10)
	err := s.InTx(ctx(t), in, func(tx Tx) error {
		require.NoError(t, tx.Exec(ctx(t), "INSERT INTO child VALUES (1)"))
		return nil
	})
	require.Error(t, err)
	require.True(t, client.IsRolledBack(err), "a deferred constraint: %v", err)

	err = s.InTx(ctx(t), in, func(tx Tx) error {
		_ = tx.Exec(ctx(t), "SELECT 1/0") // fails, and the application ignores it
		return nil
	})
	require.Error(t, err)
	require.True(t, client.IsRolledBack(err), "the reply to COMMIT was ROLLBACK: %v", err)
	require.False(t, in.OutcomeUnknown())

	// The caller's context ends during COMMIT, which continues.
	c, cancel := context.WithCancel(ctx(t))
	defer cancel()
	err = s.InTx(c, in, func(tx Tx) error {
		err := tx.Exec(c, "INSERT INTO slow VALUES (0.3)")
		time.AfterFunc(100*time.Millisecond, cancel)
		return err
	})
	require.NoError(t, err)
	var n int
	require.NoError(t, s.Admin.QueryRow("SELECT count(*) FROM slow").Scan(&n))
	require.Equal(t, 1, n)

	// COMMIT exceeds its timeout: the outcome is unknown.
	hasty := s.fence(t, sqlfence.Options{CommitTimeout: 100 * time.Millisecond})
	start := time.Now()
	err = hasty.InTx(ctx(t), in, func(tx Tx) error { return tx.Exec(ctx(t), "INSERT INTO slow VALUES (3)") })
	require.Error(t, err)
	require.False(t, client.IsRolledBack(err))
	require.True(t, in.OutcomeUnknown())
	require.Less(t, time.Since(start), 2*time.Second)

	// The session is killed during COMMIT.
	in = intents(t, 3, 10)
	err = s.InTx(ctx(t), in, func(tx Tx) error {
		pid, err := tx.Int(ctx(t), s.Session)
		require.NoError(t, err)
		err = tx.Exec(ctx(t), "INSERT INTO slow VALUES (5)")
		time.AfterFunc(200*time.Millisecond, func() { _, _ = s.Admin.Exec(fmt.Sprintf(s.Kill, pid)) })
		return err
	})
	require.Error(t, err)
	require.False(t, client.IsRolledBack(err), "%v", err)
	require.True(t, in.OutcomeUnknown())

	// The session is killed before COMMIT, during a statement.
	in = intents(t, 3, 10)
	err = s.InTx(ctx(t), in, func(tx Tx) error { return tx.Exec(ctx(t), "SELECT pg_terminate_backend(pg_backend_pid())") })
	require.Error(t, err)
	require.True(t, client.IsRolledBack(err), "COMMIT was never sent: %v", err)
}

// errorsOfDeferredTriggersAreRollbacks: they happen at COMMIT, and may have any SQLSTATE.
func errorsOfDeferredTriggersAreRollbacks(t *testing.T, s *source) {
	s.installed(t)
	s.exec(t,
		"CREATE TABLE parent AS SELECT 1 AS n",
		"ALTER TABLE parent ADD PRIMARY KEY (n)",
		"CREATE TABLE child (n integer REFERENCES parent DEFERRABLE INITIALLY DEFERRED)",
		"CREATE TABLE refused (state text)",
		"CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'refused' USING ERRCODE = NEW.state; END $$",
		"CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON refused DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION refuse()",
	)
	other, err := s.Admin.Begin()
	require.NoError(t, err)
	defer func() { _ = other.Rollback() }()
	_, err = other.Exec("SELECT FROM parent FOR UPDATE")
	require.NoError(t, err)

	for statement, message := range map[string]string{
		"INSERT INTO refused VALUES ('LC001')":                                         "refused",
		"INSERT INTO refused VALUES ('55000')":                                         "refused",
		"INSERT INTO child SELECT 1 WHERE set_config('lock_timeout', '10', true) > ''": "lock timeout",
	} {
		in := intents(t, 3, 10)
		err := s.InTx(ctx(t), in, func(tx Tx) error {
			require.NoError(t, tx.Exec(ctx(t), "UPDATE things SET n = 1"))
			require.NoError(t, tx.Exec(ctx(t), statement))
			return nil
		})
		require.ErrorContains(t, err, message, statement)
		require.True(t, client.IsRolledBack(err), "%s: %v", statement, err)
		require.False(t, in.OutcomeUnknown(), statement)
		require.Zero(t, s.value(t), statement)
	}
}

// serializationFailuresAreRollbacks: they happen at COMMIT, under SERIALIZABLE.
func serializationFailuresAreRollbacks(t *testing.T, s *source) {
	s.installed(t)
	s.exec(t, "INSERT INTO things VALUES ('other', 0)")
	fence := s.fence(t, sqlfence.Options{Isolation: sql.LevelSerializable})
	skew := func(read, write string, between func()) error {
		return fence.InTx(ctx(t), intents(t, 3, 10), func(tx Tx) error {
			if _, err := tx.Int(ctx(t), "SELECT n FROM things WHERE k = '"+read+"'"); err != nil {
				return err
			}
			if err := tx.Exec(ctx(t), "UPDATE things SET n = n + 1 WHERE k = '"+write+"'"); err != nil {
				return err
			}
			between()
			return nil
		})
	}
	err := skew("k", "other", func() { require.NoError(t, skew("other", "k", func() {})) })
	require.Error(t, err)
	require.True(t, client.IsRolledBack(err))
	require.True(t, client.IsConflict(err), "a new attempt may succeed: %v", err)

	// The same in a statement of the write: the row has changed since the snapshot.
	fence = s.fence(t, sqlfence.Options{Isolation: sql.LevelRepeatableRead})
	err = fence.InTx(ctx(t), intents(t, 3, 10), func(tx Tx) error {
		s.exec(t, "UPDATE things SET n = n + 1 WHERE k = 'k'")
		return set(ctx(t), 1)(tx)
	})
	require.True(t, client.IsConflict(err), "%v", err)
}
