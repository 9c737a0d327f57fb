package main

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) {
	database.SideBySide(4)
	os.Exit(database.Run(tests{m}))
}

// tests removes the binaries after the tests.
type tests struct{ m *testing.M }

func (t tests) Run() int { return process.Main(t.m) }

const testCluster = "c1"

// fencedWorld is a server and a database with its fence.
type fencedWorld struct {
	*process.Process
	t     *testing.T
	db    *sql.DB
	fence *sqlfence.Fence
	flags []string // select the database
}

// onDatabases runs a test with each kind of database. The fence is not installed.
func onDatabases(t *testing.T, test func(t *testing.T, w *fencedWorld)) {
	start := func(t *testing.T) *fencedWorld {
		p := process.Start(t, process.Options{Flags: []string{"--shards", "4", "--cluster-id", testCluster}, DataDir: process.DataDir(t)})
		return &fencedWorld{Process: p, t: t}
	}
	t.Run("sqlite", func(t *testing.T) {
		w := start(t)
		file := filepath.Join(t.TempDir(), "source.db")
		var err error
		w.db, err = sql.Open("sqlite", file+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(4000)")
		require.NoError(t, err)
		require.NoError(t, w.db.Ping())
		w.fence, w.flags = sqlfence.SQLite(w.db, sqlfence.Options{}), []string{"--sqlite", file}
		t.Cleanup(func() { _ = w.db.Close() })
		test(t, w)
	})
	t.Run("postgres", func(t *testing.T) {
		dsn, ok := database.Postgres.DSN(t)
		if !ok {
			return
		}
		w := start(t)
		var err error
		w.db, err = sql.Open("pgx", dsn)
		require.NoError(t, err)
		w.fence, w.flags = sqlfence.Postgres(w.db, sqlfence.Options{}), []string{"--postgres", dsn}
		t.Cleanup(func() { _ = w.db.Close() })
		test(t, w)
	})
	t.Run("mariadb", func(t *testing.T) {
		if !database.MariaDB.Wanted(t) {
			return
		}
		w := start(t)
		dsn := database.MariaDB.New(t).DSN("")
		var err error
		w.db, err = sql.Open("mysql", dsn)
		require.NoError(t, err)
		w.fence, w.flags = sqlfence.MySQL(w.db, sqlfence.Options{}), []string{"--mysql", dsn}
		t.Cleanup(func() { _ = w.db.Close() })
		test(t, w)
	})
}

func (w *fencedWorld) send(request string) string {
	w.t.Helper()
	nc, err := net.Dial("tcp", w.Listen)
	require.NoError(w.t, err)
	defer nc.Close()
	_, err = io.WriteString(nc, request+"\r\nmn\r\n")
	require.NoError(w.t, err)
	_ = nc.SetDeadline(time.Now().Add(10 * time.Second))
	var all []byte
	for b := make([]byte, 4096); !bytes.Contains(all, []byte("MN\r\n")); {
		n, err := nc.Read(b)
		require.NoError(w.t, err)
		all = append(all, b[:n]...)
	}
	line, _, _ := strings.Cut(string(all), "\r\n")
	return line
}

// doubt leaves a key in doubt and returns the token of its writer.
func (w *fencedWorld) doubt(key string) uint64 {
	w.t.Helper()
	token, err := strconv.ParseUint(strings.Fields(w.send("lw " + key + " F e20"))[1][1:], 10, 64)
	require.NoError(w.t, err)
	require.Eventually(w.t, func() bool { return w.send("lg "+key) == "QU X" }, time.Minute, 5*time.Millisecond)
	return token
}

func (w *fencedWorld) run(args ...string) (code int, stdout, stderr string) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), 30*time.Second)
	defer cancel()
	var out, errs bytes.Buffer
	code = run(ctx, append(append([]string{"--server", w.Admin, "fence"}, args...), w.flags...), &out, &errs)
	return code, out.String(), errs.String()
}

func (w *fencedWorld) rows() (tokens []uint64) {
	w.t.Helper()
	rows, err := w.db.Query("SELECT token FROM leasecache_fence WHERE cluster = '" + testCluster + "' ORDER BY shard")
	require.NoError(w.t, err)
	defer rows.Close()
	for rows.Next() {
		var token uint64
		require.NoError(w.t, rows.Scan(&token))
		tokens = append(tokens, token)
	}
	require.NoError(w.t, rows.Err())
	return tokens
}

func TestFenceRun(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		require.NoError(t, w.fence.Install(t.Context(), testCluster, 4))
		code, out, errs := w.run("run", "--all")
		require.Zero(t, code, errs)
		require.Equal(t, "nothing is in doubt\n", out)
		unreachable := *w
		unreachable.flags = []string{"--postgres", "postgres://u@" + process.ReserveAddr(t) + "/d?sslmode=disable"}
		code, _, errs = unreachable.run("run", "--all")
		require.Equal(t, 1, code)
		require.Contains(t, errs, "the database cannot be reached: check --postgres")

		// k1 to k9 are in all four shards.
		lease := w.send("lg other")
		var newest uint64
		for i := range 9 {
			newest = w.doubt(fmt.Sprintf("k%d", i+1))
		}
		code, out, errs = w.run("run", "k9")
		require.Zero(t, code, errs)
		require.Contains(t, out, fmt.Sprintf(" is fenced at %d\n", newest+1))
		require.Contains(t, w.send("lg k9"), "LE L")
		code, _, errs = w.run("run", "--all")
		require.Zero(t, code, errs)
		for i := range 9 {
			require.Contains(t, w.send(fmt.Sprintf("lg k%d p", i+1)), "EN")
		}
		for _, row := range w.rows() {
			require.LessOrEqual(t, row, newest+1, "later writers are not fenced")
		}
		// The epochs have not changed: an older lease is still valid.
		require.Equal(t, "HD", w.send("ls other 1 "+strings.Fields(lease)[1]+"\r\nx"))

		// Shards in doubt.
		code, _, errs = leasectl(t, "--server", w.Admin, "flush", "--doubt", "--yes")
		require.Zero(t, code, errs)
		require.Equal(t, "QU X", w.send("lg k1"))
		code, out, errs = w.run("run", "--all")
		require.Zero(t, code, errs)
		require.Equal(t, 4, strings.Count(out, "is fenced at"), out)
		require.Contains(t, w.send("lg k1"), "LE L")
	})
}

// Each error says what to do, and the key stays in doubt.
func TestFenceErrors(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		w.doubt("k1")
		closed := func(code int, sentence string, args ...string) {
			t.Helper()
			got, out, errs := w.run(args...)
			require.Equal(t, code, got, "%s%s", out, errs)
			require.Contains(t, errs, sentence)
			require.NotContains(t, out, "fenced")
			require.Equal(t, "QU X", w.send("lg k1"))
		}
		all := []string{"run", "--all"}
		closed(1, "there is no fence in this database: check "+w.flags[0]+", or install the fence", all...)
		require.NoError(t, w.fence.Install(t.Context(), "c2", 4))
		closed(1, "belongs to cluster c2, but --server is a node of c1", all...)
		require.NoError(t, w.fence.Install(t.Context(), testCluster, 4))
		_, err := w.db.Exec("DELETE FROM leasecache_fence WHERE cluster = 'c1'")
		require.NoError(t, err)
		_, err = w.db.Exec("INSERT INTO leasecache_fence (cluster, shard, token) VALUES ('c1', 99, 0)")
		require.NoError(t, err)
		closed(1, "install it again", all...)
		require.NoError(t, w.fence.Install(t.Context(), testCluster, 4))
		_, err = w.db.Exec("UPDATE leasecache_fence SET token = 9223372036854775807 WHERE cluster = 'c1'")
		require.NoError(t, err)
		closed(1, "too far above the current one: no token of this cluster can be so large", all...)

		closed(2, "give either keys or --all", "run")
		closed(2, "give either keys or --all", "run", "k1", "--all")
		closed(2, "a key has 1 to 250 bytes", "run", strings.Repeat("k", 251))
		good := w.flags
		w.flags = nil
		closed(2, "name the database: --postgres DSN, --mysql DSN or --sqlite FILE", all...)
		w.flags = []string{"--sqlite", filepath.Join(t.TempDir(), "none.db")}
		closed(2, "--sqlite", all...)
		w.flags = []string{"--postgres", "host=/nowhere port=x"}
		closed(2, "--postgres", all...)
		unused := process.ReserveAddr(t)
		_, port, err := net.SplitHostPort(unused)
		require.NoError(t, err)
		w.flags = []string{"--postgres", "host=127.0.0.1 port=" + port + " user=u password=secret dbname=d sslmode=disable"}
		closed(1, "the database cannot be reached: check --postgres", all...)
		_, _, errs := w.run(all...)
		require.NotContains(t, errs, "secret")
		w.flags = good
		code, _, errs := leasectl(t, append([]string{"--server", unused, "fence", "run", "--all"}, good...)...)
		require.Equal(t, 1, code)
		require.Contains(t, errs, "nothing listens on "+unused)

		// If the row is of an earlier cluster, the shard is raised above it.
		older := w.doubt("k2")>>40 + 100
		_, err = w.db.Exec(fmt.Sprintf("UPDATE leasecache_fence SET token = %d WHERE cluster = 'c1'", older<<40+7))
		require.NoError(t, err)
		code, _, errs = w.run(all...)
		require.Zero(t, code, errs)
		require.Contains(t, w.send("lg k1"), "LE L")
	})
}

// journal collects the log of a watcher.
type journal struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.buf.Write(b)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.buf.String()
}

// TestFenceWatch runs two watchers. The fence is missing at first.
func TestFenceWatch(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		w.doubt("k1")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		logs := [2]journal{}
		codes := make(chan int, len(logs))
		for i := range logs {
			args := append([]string{"--server", w.Admin, "fence", "watch", "--every", "20ms"}, w.flags...)
			go func() { codes <- run(ctx, args, io.Discard, &logs[i]) }()
		}
		for i := range logs {
			require.Eventually(t, func() bool { return strings.Contains(logs[i].String(), "there is no fence in this database") },
				10*time.Second, 10*time.Millisecond, "%s", logs[i].String())
		}
		require.Equal(t, "QU X", w.send("lg k1"))
		require.NoError(t, w.fence.Install(t.Context(), testCluster, 4))
		cached := func(key string) {
			t.Helper()
			require.Eventually(t, func() bool { return w.send("lg "+key+" p") == "EN" }, time.Minute, 10*time.Millisecond, "%s%s", &logs[0], &logs[1])
		}
		cached("k1")
		for range 3 {
			w.send("lw k2 F e20")
			time.Sleep(40 * time.Millisecond)
			cached("k2")
		}
		require.Eventually(t, func() bool { return strings.Contains(logs[0].String()+logs[1].String(), "fencing works again") }, time.Minute, 10*time.Millisecond)
		cancel()
		for i := range logs {
			select {
			case code := <-codes:
				require.Zero(t, code)
			case <-time.After(10 * time.Second):
				t.Fatal("the watcher does not stop")
			}
			require.LessOrEqual(t, strings.Count(logs[i].String(), "there is no fence"), 1, "logged once")
		}
	})
}

// The shards serve another history than the watcher's database has. It changes that only once it has found the fence there.
func TestFenceWatchNamesTheSign(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		require.NoError(t, w.fence.Install(t.Context(), "another", 4))
		sign, err := w.fence.History(t.Context())
		require.NoError(t, err)
		if w.flags[0] == "--sqlite" {
			require.Zero(t, sign)
			return
		}
		require.Equal(t, "STORED", w.send("set k 0 0 4\r\nlost"))
		require.Equal(t, "HD", w.send("lg k Y1"))

		ctx, cancel := context.WithCancel(t.Context())
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer cancel()
		var log journal
		watcher.Go(func() {
			run(ctx, append([]string{"--server", w.Admin, "fence", "watch", "--every", "20ms"}, w.flags...), io.Discard, &log)
		})
		await := func(text string) {
			require.Eventually(t, func() bool { return strings.Contains(log.String(), text) }, time.Minute, 10*time.Millisecond, "%s", &log)
		}
		await("does not confirm the fence")
		require.Equal(t, "HD", w.send("lg k"))

		require.NoError(t, w.fence.Install(t.Context(), testCluster, 4))
		require.NoError(t, w.fence.Retire(t.Context(), "another"))
		await("has failed over")
		require.Equal(t, "EN", w.send("lg k p"))
		require.Equal(t, "EN", w.send(fmt.Sprint("lg k p y", sign)))
		require.Equal(t, "VALUE k 0 4", w.send("get k"))
	})
}
