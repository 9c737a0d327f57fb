package database

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/internal/test/process"
)

// CleanupTB is a TB that runs functions after the test.
type CleanupTB interface {
	TB
	Cleanup(func())
	Failed() bool
}

// Middle is a running program between PostgreSQL and its clients. It ends with the test. A failed test shows its log.
type Middle struct {
	Addr string // where it listens
	dir  string
}

// PgBouncer starts a pool in front of a PostgreSQL: each transaction may get another one of three sessions. It sets
// DateStyle, as lib/pq does, so that this setting does not give it away. It returns nil if the program is not installed.
func PgBouncer(t CleanupTB, target string) *Middle {
	t.Helper()
	host, port, _ := net.SplitHostPort(target)
	return startMiddle(t, "pgbouncer", "KILL", func(m *Middle, listen int) (args []string, config string) {
		return []string{"config"}, fmt.Sprintf(`[databases]
* = host=%s port=%s datestyle=ISO
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = trust
auth_file = users
pool_mode = transaction
default_pool_size = 3
server_round_robin = 1
ignore_startup_parameters = extra_float_digits
`, host, port, listen)
	})
}

// Pgpool starts a Pgpool-II that sends all reads to the replica, if a transaction does not need the primary. It keeps
// the replica after a connection error. It returns nil if the program is not installed.
func Pgpool(t CleanupTB, primary, replica string, settings ...string) *Middle {
	t.Helper()
	_, port0, _ := net.SplitHostPort(primary)
	_, port1, _ := net.SplitHostPort(replica)
	return startMiddle(t, "pgpool", "QUIT", func(m *Middle, listen int) (args []string, config string) {
		return []string{"-n", "-f", "config", "-F", "users"}, fmt.Sprintf(`listen_addresses = '127.0.0.1'
port = %[1]d
pcp_listen_addresses = ''
socket_dir = '%[2]s'
pcp_socket_dir = '%[2]s'
pid_file_name = '%[2]s/pid'
logdir = '%[2]s'
work_dir = '%[2]s'
backend_clustering_mode = 'streaming_replication'
backend_hostname0 = '127.0.0.1'
backend_port0 = %[3]s
backend_weight0 = 0
backend_hostname1 = '127.0.0.1'
backend_port1 = %[4]s
backend_weight1 = 1
backend_flag1 = 'DISALLOW_TO_FAILOVER'
failover_on_backend_error = off
load_balance_mode = on
delay_threshold = 0
sr_check_user = 'postgres'
sr_check_database = 'postgres'
num_init_children = 4
log_per_node_statement = on
`, listen, m.dir, port0, port1) + strings.Join(settings, "\n") + "\n"
	})
}

// SentToReplica counts how often Pgpool has sent a statement to the replica.
func (m *Middle) SentToReplica(statement string) (n int, err error) {
	log, err := os.ReadFile(filepath.Join(m.dir, "log"))
	for line := range strings.Lines(string(log)) {
		if strings.Contains(line, "DB node id: 1 ") && strings.Contains(line, statement) {
			n++
		}
	}
	return n, err
}

// startMiddle starts an installed program. kill is the signal that ends it at once, with its processes.
func startMiddle(t CleanupTB, name, kill string, configure func(m *Middle, listen int) (args []string, config string)) *Middle {
	t.Helper()
	program, err := exec.LookPath(name)
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/" + name) // not in everybody's path
	}
	if err != nil {
		if os.Getenv(RequirePostgres) == "1" {
			t.Fatalf("%v", err)
		}
		t.Logf("skipping the test with %s: it is not installed", name)
		return nil
	}
	dir, err := os.MkdirTemp("", "leasecache-middle-")
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	listen, release, err := process.Reserve()
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(release)
	m := &Middle{Addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(listen)), dir: dir}
	args, config := configure(m, listen)
	for name, text := range map[string]string{"config": config, "users": `"postgres" ""` + "\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatalf("%v", err)
		}
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer log.Close()
	t.Cleanup(func() {
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("log of %s:\n%s", name, text)
		}
	})
	if err := chown(dir, Postgres.user); err != nil {
		t.Fatalf("%v", err)
	}
	cmd := exec.Command("/bin/sh", append([]string{"-c", guard, "sh", kill, dir, program}, args...)...)
	cmd.Dir, cmd.SysProcAttr, cmd.Stdout, cmd.Stderr = dir, runAs(Postgres.user), log, log
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatalf("%v", err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v", err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	t.Cleanup(func() { _ = stdin.Close(); <-ended })
	if !replies(Postgres.dsn(m.Addr, Postgres.admin), ended) {
		t.Fatalf("%s does not start", name)
	}
	return m
}

// replies waits for a reply. It returns false if the program ends before.
func replies(dsn string, ended <-chan struct{}) bool {
	db, err := sql.Open(Postgres.driver, dsn)
	if err != nil {
		return false
	}
	defer db.Close()
	for end := time.Now().Add(startTimeout); time.Now().Before(end); {
		select {
		case <-ended:
			return false
		case <-time.After(20 * time.Millisecond):
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err := db.PingContext(ctx)
		cancel()
		if err == nil {
			return true
		}
	}
	return false
}
