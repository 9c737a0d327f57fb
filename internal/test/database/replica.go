package database

import (
	"context"
	"database/sql"
	"path/filepath"
	"time"
)

// LaggingReplica returns the address of a PostgreSQL that replicates the server of Replicated. It has everything that is
// committed now, and gets nothing more until the test ends. Other tests that want it wait.
func LaggingReplica(t CleanupTB) (addr string) {
	t.Helper()
	k := Replicated
	k.New(t) // starts the server
	k.shared.lagging.Lock()
	t.Cleanup(k.shared.lagging.Unlock)
	replica, err := k.replica()
	if err != nil {
		t.Fatalf("a replica of %s: %v", k.name, err)
	}
	db, err := sql.Open(k.driver, replica.DSN(k.admin))
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _ = db.Close() })
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	var now string
	if err := k.shared.admin.QueryRowContext(ctx, "SELECT pg_current_wal_flush_lsn()::text").Scan(&now); err != nil {
		t.Fatalf("%v", err)
	}
	// The position may be inside a page, before the end of the next record. This commits one more.
	if _, err := k.shared.admin.ExecContext(ctx, "SELECT pg_logical_emit_message(true, 'test', 'now')"); err != nil {
		t.Fatalf("%v", err)
	}
	until := func(condition string) {
		t.Helper()
		for reached := false; !reached; time.Sleep(5 * time.Millisecond) {
			if err := db.QueryRowContext(ctx, "SELECT "+condition).Scan(&reached); err != nil {
				t.Fatalf("%s: %v", condition, err)
			}
		}
	}
	until("pg_last_wal_replay_lsn() >= '" + now + "'")
	if _, err := db.ExecContext(ctx, "SELECT pg_wal_replay_pause()"); err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _, _ = db.Exec("SELECT pg_wal_replay_resume()") })
	until("pg_get_wal_replay_pause_state() = 'paused'")
	return replica.Addr()
}

// replica starts the replica once.
func (k *Kind) replica() (*Server, error) {
	k.shared.mu.Lock()
	defer k.shared.mu.Unlock()
	if k.shared.replica != nil {
		return k.shared.replica, nil
	}
	replica, err := k.shared.server.Clone("--write-recovery-conf")
	k.shared.replica = replica
	return replica, err
}

// Clone starts a physical copy of a PostgreSQL. Without flags for pg_basebackup it is a second primary, as after a failover.
func (s *Server) Clone(flags ...string) (*Server, error) {
	// Some machines have only links to the programs that most people need.
	initdb, err := filepath.EvalSymlinks(filepath.Join(s.bin, "initdb"))
	if err != nil {
		return nil, err
	}
	backup := filepath.Join(filepath.Dir(initdb), "pg_basebackup")
	return s.kind.create(func(clone *Server) error {
		return clone.run(append([]string{backup, "-d", s.DSN(s.kind.admin), "-D", clone.data(), "-X", "stream", "-c", "fast", "--no-sync"}, flags...)...)
	}, s.settings)
}
