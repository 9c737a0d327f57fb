package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

const followSchema = `
CREATE TABLE brand (id int PRIMARY KEY);
CREATE TABLE product (id int PRIMARY KEY, category text, cents int, brand int REFERENCES brand ON DELETE CASCADE);
ALTER TABLE product ALTER category SET STORAGE EXTERNAL;
INSERT INTO brand VALUES (1), (2);
INSERT INTO product VALUES (1, 'office', 120, 1), (2, 'art, 50%', 200, 2)`

const followSchemaOfMySQL = `
CREATE DATABASE shop; USE shop;
CREATE TABLE brand (id int PRIMARY KEY);
CREATE TABLE product (id int PRIMARY KEY, category varbinary(100), cents int, brand int, FOREIGN KEY (brand) REFERENCES brand (id) ON DELETE CASCADE);
INSERT INTO brand VALUES (1), (2);
INSERT INTO product VALUES (1, 'office', 120, 1), (2, 'art, 50%', 200, 2)`

const followMapping = `namespace = "shop/"
[[rule]]
key   = "product:{id:int}"
query = "SELECT cents FROM product WHERE id = {id}"
from  = [{ table = "product" }]
[[rule]]
key   = "list:{name}"
query = "SELECT coalesce(sum(cents), 0) FROM product WHERE category = {name}"
from  = [{ table = "product", name = "category" }]
`

// followedWorld is a database of its own, a node, and a program that only reads through the cache.
type followedWorld struct {
	t        testing.TB
	kind     *database.Kind
	server   *database.Server
	db       *sql.DB
	node     *process.Process
	client   *client.Client
	products *cache.Cache[int, int]
	lists    *cache.Cache[string, int]

	flag, dsn, mapping string   // for leasectl
	env                []string // of a follower
}

func newFollowedWorld(t testing.TB, settings ...string) *followedWorld {
	return newFollowedWorldOn(t, database.Postgres, settings...)
}

func newFollowedWorldOn(t testing.TB, kind *database.Kind, settings ...string) *followedWorld {
	process.NeedsInstalled(t, "PostgreSQL")
	if !kind.Wanted(t) {
		t.SkipNow()
	}
	if t, ok := t.(*testing.T); ok {
		t.Parallel()
	}
	w := &followedWorld{t: t, kind: kind, flag: "--postgres", mapping: followMapping}
	logging := []string{"wal_level=logical"}
	if kind == database.MySQL || kind == database.MariaDB {
		w.flag, logging = "--mysql", database.BinaryLog(kind)
	}
	server, err := kind.Start(append(logging, settings...)...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Stop()) })
	if w.server, w.dsn = server, server.DSN("postgres"); w.flag == "--mysql" {
		admin, err := sql.Open("mysql", server.DSN("")+"?multiStatements=true")
		require.NoError(t, err)
		_, err = admin.Exec(followSchemaOfMySQL)
		require.NoError(t, errors.Join(err, admin.Close()))
		w.dsn = server.DSN("shop")
	}
	if w.open(server); w.flag == "--postgres" {
		w.exec(followSchema)
	}
	w.use(process.Start(t, process.ForFollower()))
	return w
}

// open connects the program to a server.
func (w *followedWorld) open(server *database.Server) {
	driver, dsn := "pgx", server.DSN("postgres")
	if w.flag == "--mysql" {
		driver, dsn = "mysql", server.DSN("shop")+"?multiStatements=true"
	}
	db, err := sql.Open(driver, dsn)
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = db.Close() })
	w.db = db
}

func (w *followedWorld) use(node *process.Process) {
	c, err := client.New(client.Options{Addr: node.Listen, Namespace: "shop/"})
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = c.Close() })
	w.node, w.client = node, c
	w.products = cacheOf[int](w, "product", "SELECT cents FROM product WHERE id = $1")
	w.lists = cacheOf[string](w, "list", "SELECT coalesce(sum(cents), 0) FROM product WHERE category = $1")
}

func cacheOf[K comparable](w *followedWorld, kind, query string, options ...cache.Option) *cache.Cache[K, int] {
	if w.flag == "--mysql" {
		query = strings.ReplaceAll(query, "$1", "?")
	}
	return cache.New(w.client, kind, func(ctx context.Context, id K) (n int, err error) {
		err = w.db.QueryRowContext(ctx, query, id).Scan(&n)
		return n, err
	}, append(options, cache.MissingTTL(time.Hour))...)
}

func (w *followedWorld) exec(statement string, args ...any) {
	w.t.Helper()
	_, err := w.db.Exec(statement, args...)
	require.NoError(w.t, err, statement)
}

func (w *followedWorld) text(query string) (text string) {
	w.t.Helper()
	require.NoError(w.t, w.db.QueryRow(query).Scan(&text))
	return text
}

func (w *followedWorld) await(what any, done func() bool) {
	w.t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(5 * time.Millisecond) {
		require.True(w.t, time.Now().Before(end), "%v", what)
	}
}

func (w *followedWorld) awaitRows(want, from string) {
	w.t.Helper()
	w.await(from, func() bool { return w.text("SELECT count(*) FROM "+from) == want })
}

// serves reports whether the key has a proof.
func (w *followedWorld) serves(key string) bool {
	res, err := w.client.Peek(w.t.Context(), key)
	require.NoError(w.t, err)
	return res.Status != client.UseSource
}

const noRow = -1

// awaitHit waits until the cache itself has a value.
func awaitHit[K comparable](w *followedWorld, from *cache.Cache[K, int], id K, want int) {
	w.t.Helper()
	w.await(fmt.Sprint(from.Key(id), " = ", want), func() bool {
		hits := w.client.Stats().Hits
		got, err := from.Get(w.t.Context(), id)
		if errors.Is(err, cache.ErrNotFound) {
			got = noRow
		}
		return got == want && w.client.Stats().Hits > hits
	})
}

func (w *followedWorld) args(verb string, more ...string) []string {
	file := filepath.Join(w.t.TempDir(), "shop.toml")
	require.NoError(w.t, os.WriteFile(file, []byte(w.mapping), 0o600))
	return append([]string{"--server", w.node.Admin, "follow", verb, file, w.flag, w.dsn}, more...)
}

// follow runs a command to its end, and returns all its output.
func (w *followedWorld) follow(code int, verb string, more ...string) string {
	w.t.Helper()
	var out process.Output
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	require.Equal(w.t, code, run(ctx, w.args(verb, more...), &out, &out), "%s", &out)
	return out.String()
}

// runningFollower is a process of `leasectl follow run`.
type runningFollower struct {
	process.Output
	w   *followedWorld
	cmd *exec.Cmd
}

func (w *followedWorld) spawn(more ...string) *runningFollower {
	f := &runningFollower{w: w, cmd: exec.Command(process.Binary(w.t, "leasectl"), w.args("run", more...)...)}
	f.cmd.Stdout, f.cmd.Stderr, f.cmd.SysProcAttr = f, f, process.Detached()
	f.cmd.Env = append(os.Environ(), w.env...)
	require.NoError(w.t, f.cmd.Start())
	w.t.Cleanup(func() {
		if f.end(syscall.SIGKILL); w.t.Failed() {
			w.t.Log(f)
		}
		require.NotContains(w.t, f.String(), "DATA RACE")
	})
	return f
}

// start installs the mapping, and waits until a follower has flushed.
func (w *followedWorld) start(more ...string) *runningFollower {
	w.t.Helper()
	w.follow(0, "install")
	return w.spawn(more...).says(1, "msg=following")
}

func (f *runningFollower) says(times int, text string) *runningFollower {
	f.w.t.Helper()
	f.w.await(awaitedLine{f, text}, func() bool { return strings.Count(f.String(), text) >= times })
	return f
}

// awaitedLine describes a failed wait in one line, which CI's summary keeps.
type awaitedLine struct {
	follower *runningFollower
	text     string
}

func (a awaitedLine) String() string {
	log := a.follower.String()
	return fmt.Sprintf("%s; the log ends with %q", a.text, log[max(0, len(log)-200):])
}

// end returns the exit code, also if the process has already ended.
func (f *runningFollower) end(by syscall.Signal) int {
	_ = f.cmd.Process.Signal(by)
	_ = f.cmd.Wait()
	return f.cmd.ProcessState.ExitCode()
}

// absentStandby are the settings for commitInvisibly.
var absentStandby = []string{"synchronous_standby_names=absent", "synchronous_commit=local"}

// commitInvisibly logs a commit that waits for a standby until show is called.
func (w *followedWorld) commitInvisibly(statement string) (show func()) {
	done := make(chan error, 1)
	go func() {
		_, err := w.db.Exec("BEGIN; SET LOCAL synchronous_commit = on; " + statement + "; COMMIT")
		done <- err
	}()
	const waiting = "pg_stat_activity WHERE wait_event = 'SyncRep'"
	w.awaitRows("1", waiting)
	return func() {
		w.exec("SELECT pg_cancel_backend(pid) FROM " + waiting)
		require.NoError(w.t, <-done)
	}
}

// ask sends one request to a node, and returns the first word of the reply.
func ask(t testing.TB, node *process.Process, request string) (reply string) {
	conn, err := net.Dial("tcp", node.Listen)
	require.NoError(t, err)
	defer conn.Close()
	fmt.Fprint(conn, request, "\r\n")
	_, err = fmt.Fscan(conn, &reply)
	require.NoError(t, err)
	return reply
}
