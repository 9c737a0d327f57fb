package main

import (
	"context"
	"database/sql"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (w *followedWorld) connect(database string) *sql.DB { return w.connectTo(w.server.DSN(database)) }

func (w *followedWorld) connectTo(dsn string) *sql.DB {
	db, err := sql.Open("pgx", dsn)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = db.Close() })
	return db
}

// begin leaves a transaction open in a database, until end commits it.
func (w *followedWorld) begin(database, statement string) (end func()) {
	tx, err := w.connect(database).Begin()
	require.NoError(w.t, err)
	_, err = tx.Exec(statement)
	require.NoError(w.t, err)
	return func() { _ = tx.Commit() } // a test may have ended its session
}

func (w *followedWorld) writeLog(megabytes int) {
	w.exec("SELECT pg_logical_emit_message(false, 'load', repeat('x', 1 << 20)) FROM generate_series(1, $1)", megabytes)
	w.exec("CHECKPOINT")
}

func TestOpenTransactionKeepsOnlySoMuchLog(t *testing.T) {
	for name, c := range map[string]struct{ statement, cure string }{
		"session":  {"CREATE TABLE job (id int)", "pg_terminate_backend"},
		"prepared": {"CREATE TABLE job (id int); PREPARE TRANSACTION 'it''s'", "ROLLBACK PREPARED 'it''s'"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFollowedWorld(t, "max_prepared_transactions=1")
			w.exec("CREATE DATABASE other")
			w.exec("CREATE ROLE follower LOGIN REPLICATION")
			w.follow(0, "install")
			w.follow(2, "run", "--max-kept-log=1MiB")
			f := w.spawn("--max-kept-log=48MiB", "--bound=1s", "--postgres", w.dsn+"&user=follower").says(1, "msg=following")
			defer w.begin("other", c.statement)()
			w.writeLog(20)
			sql := w.awaitHarm("of the database's log")
			require.Contains(t, sql, c.cure)
			f.says(1, "in the database other")
			awaitHit(w, w.products, 1, 120)

			w.writeLog(40)
			f.says(1, "gives it up")
			require.Equal(t, sql, w.awaitHarm("cannot start"))
			w.awaitRows("0", "pg_replication_slots")
			w.exec("UPDATE product SET cents = 130")
			w.await("no old value", func() bool { cents, _ := w.products.Get(t.Context(), 1); return cents == 130 })

			_, err := w.connect("other").Exec(sql)
			require.NoError(t, err)
			awaitHit(w, w.products, 1, 130)
			w.await("doctor is content", func() bool { return len(w.harms()) == 0 })
		})
	}
}

// The test takes the place of a follower, to see what doctor finds without a report.
func TestDoctorFindsTheTransactionBehindASlot(t *testing.T) {
	w := newFollowedWorld(t, "max_wal_size=32MB", "min_wal_size=32MB")
	conn, err := w.db.Conn(t.Context())
	require.NoError(t, err)
	defer conn.Close()
	_, err = conn.ExecContext(t.Context(), "SELECT pg_create_logical_replication_slot('leasecache_x', 'pgoutput', true)")
	require.NoError(t, err)
	defer w.begin("postgres", "UPDATE product SET cents = 1")()
	w.writeLog(1)
	require.Empty(t, w.harms("--postgres", w.dsn))
	w.writeLog(260)
	require.Contains(t, w.awaitHarm("has been open for", "--postgres", w.dsn), "pg_terminate_backend")
}

const waitsForItsSlot = "pg_stat_activity WHERE backend_type = 'walsender' AND wait_event = 'transactionid'"

func TestFollowerThatFreezesAtItsStartLosesTheSlot(t *testing.T) {
	w := newFollowedWorld(t)
	w.follow(0, "install")
	for frozen := false; !frozen; { // on a busy machine its wait may end first
		end := w.begin("postgres", "UPDATE product SET cents = 130")
		f := w.spawn("--bound=1s")
		w.awaitRows("1", waitsForItsSlot)
		require.NoError(t, f.cmd.Process.Signal(syscall.SIGSTOP))
		end()
		w.awaitRows("0", "pg_stat_activity WHERE backend_type = 'walsender' AND state = 'active'")
		frozen = w.text("SELECT count(*) FROM pg_replication_slots") == "1"
		w.awaitRows("0", "pg_replication_slots")
		require.NoError(t, f.cmd.Process.Signal(syscall.SIGCONT))
		awaitHit(w, w.products, 1, 130)
		f.end(syscall.SIGTERM)
	}
}

// Without a limit of the follower's own, a frozen one would hold the shutdown for an hour.
func TestFollowerHoldsNoShutdown(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGCONT, syscall.SIGSTOP} {
		t.Run(signal.String(), func(t *testing.T) {
			w := newFollowedWorld(t, "wal_sender_timeout=1h")
			f := w.start("--bound=1s")
			defer w.begin("postgres", "UPDATE product SET cents = 1")() // so nothing more is confirmed
			require.NoError(t, f.cmd.Process.Signal(signal))
			w.exec("INSERT INTO brand VALUES (3)")
			require.NoError(t, w.server.ShutDown(time.Minute))
		})
	}
}

func TestStartingFollowerBlocksNoIndexBuild(t *testing.T) {
	w := newFollowedWorld(t)
	w.exec("CREATE DATABASE other")
	w.follow(0, "install")
	end := w.begin("other", "CREATE TABLE job (id int)")
	f := w.spawn()
	w.awaitRows("1", "pg_replication_slots")
	for _, when := range []string{"with a slot", "without one"} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		_, err := w.db.ExecContext(ctx, "CREATE INDEX CONCURRENTLY ON product (cents)")
		cancel()
		require.NoError(t, err, when)
		w.awaitRows("0", "pg_replication_slots")
	}
	end()
	f.says(1, "msg=following")
}

// Each transaction lasts longer than the first wait for the slot, and there is always a young one.
func TestFollowerStartsAmongOverlappingTransactions(t *testing.T) {
	w := newFollowedWorld(t)
	w.follow(0, "install")
	open := []func(){w.begin("postgres", "SELECT pg_current_xact_id()")}
	f := w.spawn()
	for began := time.Now(); !strings.Contains(f.String(), "msg=following"); time.Sleep(time.Second) {
		require.Less(t, time.Since(began), 2*time.Minute)
		if open = append(open, w.begin("postgres", "SELECT pg_current_xact_id()")); len(open) > 3 {
			open[0]()
			open = open[1:]
		}
	}
	for _, end := range open {
		end()
	}
}

// 1 W's commit waits for a standby that is gone. 2 The follower finds that the setting does not match. 3 It becomes '*'.
// 4 The follower confirms the commit. 5 W's client learns of a commit that only the primary has.
//
// The node is stopped, so that the follower is slow to notice the setting.
func TestSchedule_L7_FollowerConfirmsNoCommit(t *testing.T) {
	w := newFollowedWorld(t, "synchronous_commit=local")
	w.start("--bound=5m")
	set := func(names string) {
		w.exec("ALTER SYSTEM SET synchronous_standby_names = '" + names + "'")
		w.exec("SELECT pg_reload_conf()")
		w.await(names, func() bool { return w.text("SHOW synchronous_standby_names") == names })
	}
	set("absent")
	w.exec("CHECKPOINT") // the checkpointer is the one who tells the others of the setting
	show := w.commitInvisibly("INSERT INTO brand VALUES (3)")
	for range 3 { // the follower has reported again and again
		w.awaitRows("1", "pg_stat_replication WHERE write_lsn > '"+w.text("SELECT pg_current_wal_lsn()")+"'")
	}
	require.NoError(t, w.node.Signal(syscall.SIGSTOP))
	set("*")
	w.awaitRows("0", "pg_stat_replication")
	require.NoError(t, w.node.Signal(syscall.SIGCONT))
	require.Equal(t, "1", w.text("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
	show()
}
