// Package followed starts what a test of cached queries needs: PostgreSQL, a node and a follower, each in a process of its own. The importer
// registers the driver "pgx", and its TestMain calls process.Main.
package followed

import (
	"cmp"
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

// Namespace is that of the mapping, and of the clients.
const Namespace = "shop/"

// World is a database whose tables in the schema public are followed. It ends with its test.
type World struct {
	Server *database.Server
	Admin  *sql.DB // of the superuser
	Node   *process.Process

	DSN          string // of the follower, if it is not that of Server
	User, Secret string // of the follower, once the cluster has users

	t        testing.TB
	mapping  string
	follower *exec.Cmd
}

// New runs a schema in a new server, and starts a node. It skips the test if that kind of server is not wanted.
func New(t testing.TB, kind *database.Kind, schema string, settings ...string) *World {
	t.Helper()
	if !kind.Wanted(t) {
		t.SkipNow()
	}
	server, err := kind.Start(append(settings, "wal_level=logical")...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Stop()) })
	w := &World{Server: server, t: t, mapping: filepath.Join(t.TempDir(), "shop.toml")}
	w.Admin = w.Open("pgx", server.DSN("postgres"))
	w.Exec(schema)
	w.Node = process.Start(t, process.ForFollower())
	w.Map(`tables = ["public.*"]`)
	return w
}

// WithThreeNodes replaces the node, before Start. Node is the first of the result.
func (w *World) WithThreeNodes() []*process.Process {
	require.NoError(w.t, w.Node.Kill())
	cluster := process.StartCluster(w.t, slices.Repeat([]process.Options{process.ForFollower()}, 3)...)
	cluster.AwaitEven()
	w.Node = cluster.Nodes[0]
	return cluster.Nodes
}

// Map replaces the mapping's file.
func (w *World) Map(text string) {
	require.NoError(w.t, os.WriteFile(w.mapping, []byte(`namespace = "`+Namespace+`"`+"\n"+text), 0o600))
}

// Open returns a pool that is closed with the test.
func (w *World) Open(driver, dsn string) *sql.DB {
	db, err := sql.Open(driver, dsn)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = db.Close() })
	return db
}

// Exec runs statements as the superuser.
func (w *World) Exec(statements string) {
	w.t.Helper()
	_, err := w.Admin.Exec(statements)
	require.NoError(w.t, err, statements)
}

// Client returns a client of the node. Without a namespace, it gets that of the mapping.
func (w *World) Client(o client.Options) *client.Client {
	o.Addr, o.RequestTimeout = w.Node.Listen, 10*time.Second
	if o.Namespace == "" {
		o.Namespace = Namespace
	}
	o.MaxWait = cmp.Or(o.MaxWait, time.Minute) // so that first reads wait for their derivations on a busy machine
	c, err := client.New(o)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = c.Close() })
	return c
}

// Ctl returns a command of leasectl for the node.
func (w *World) Ctl(args ...string) *exec.Cmd {
	cmd := exec.Command(process.Binary(w.t, "leasectl"), append([]string{"--server", w.Node.Admin}, args...)...)
	if w.User != "" {
		token, err := os.ReadFile(w.Node.TokenFile())
		require.NoError(w.t, err)
		cmd.Env = append(os.Environ(), "LEASECTL_TOKEN="+string(token))
	}
	return cmd
}

// Follow runs a verb of `leasectl follow` with the mapping and the database, and returns its output.
func (w *World) Follow(verb string, more ...string) (string, error) {
	out, err := w.follow(verb, more...).CombinedOutput()
	return string(out), err
}

func (w *World) follow(verb string, more ...string) *exec.Cmd {
	return w.Ctl(append([]string{"follow", verb, w.mapping, "--postgres", cmp.Or(w.DSN, w.Server.DSN("postgres"))}, more...)...)
}

// Start installs the mapping, and returns when a follower has announced its tables.
func (w *World) Start(flags ...string) *World {
	w.t.Helper()
	out, err := w.Follow("install")
	require.NoError(w.t, err, out)
	var log process.Output
	cmd := w.follow("run", flags...)
	cmd.Stderr, cmd.SysProcAttr = &log, process.Detached()
	if w.User != "" {
		cmd.Env = append(os.Environ(), "LEASECTL_TOKEN="+w.User+":"+w.Secret)
	}
	require.NoError(w.t, cmd.Start())
	w.follower = cmd
	w.t.Cleanup(func() {
		kill(cmd)
		if w.t.Failed() {
			w.t.Log(&log)
		}
		require.NotContains(w.t, log.String(), "DATA RACE")
	})
	require.Eventually(w.t, func() bool { return strings.Contains(log.String(), "msg=following") }, time.Minute, 5*time.Millisecond, "%s", &log)
	w.awaitAnnouncement()
	return w
}

func (w *World) awaitAnnouncement() {
	w.t.Helper()
	c := w.Client(client.Options{Username: w.User, Password: w.Secret})
	defer c.Close()
	require.Eventually(w.t, func() bool {
		res, _ := c.Peek(w.t.Context(), reserved.AnnouncementKey)
		return res.Status == client.Hit
	}, time.Minute, 5*time.Millisecond, "no follower announces")
}

// Follower returns the process of the last follower.
func (w *World) Follower() *os.Process { return cmp.Or(w.follower, new(exec.Cmd)).Process }

// PauseFollower stops the last follower, and waits until the server has finished its queries. The function that it returns resumes it.
func (w *World) PauseFollower() (resume func()) {
	w.t.Helper()
	process.Pause(w.t, w.follower.Process.Pid)
	const others = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND state = 'active' AND wait_event IS DISTINCT FROM 'advisory' AND pid <> pg_backend_pid()"
	require.Eventually(w.t, func() bool {
		var active int
		return w.Admin.QueryRow(others).Scan(&active) == nil && active == 0
	}, time.Minute, time.Millisecond)
	return func() { require.NoError(w.t, w.follower.Process.Signal(syscall.SIGCONT)) }
}

// KillFollower returns when it has ended.
func (w *World) KillFollower() { kill(w.follower) }

func kill(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
}
