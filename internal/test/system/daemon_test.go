package system

import (
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// noticeOfFallback is what a node logs where io_uring is forbidden.
var noticeOfFallback = regexp.MustCompile(`(?m)^.*INFO.*io_uring.*\n`)

// requireStartError starts a leasecached that must fail with exit code 1 or 2 and log one sentence that names
// the cause.
func requireStartError(t *testing.T, o process.Options, names ...string) (code int) {
	t.Helper()
	p, err := process.Spawn(t, o)
	require.NoError(t, err)
	code, err = p.Wait(patience)
	require.NoError(t, err)
	require.Contains(t, []int{1, 2}, code, p.Log())
	log := strings.TrimSpace(noticeOfFallback.ReplaceAllString(p.Log(), ""))
	require.NotEmpty(t, log)
	require.NotContains(t, log, "\n", "one sentence")
	require.NotContains(t, log, "panic")
	require.NotContains(t, log, "goroutine")
	for _, name := range names {
		require.Contains(t, log, name)
	}
	return code
}

func TestPortInUse(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	for _, flag := range []string{"--listen", "--admin"} {
		requireStartError(t, process.Options{Flags: []string{flag, ln.Addr().String()}}, ln.Addr().String())
	}
}

func TestUnusableDataDir(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, []byte("x"), 0o600))
	requireStartError(t, process.Options{Flags: []string{"--data-dir", file}}, file)
	requireStartError(t, process.Options{Flags: []string{"--data-dir", filepath.Join(file, "below")}}, file)
}

func TestUnreadableDataDir(t *testing.T) {
	t.Parallel()
	dir := process.DataDir(t)
	require.NoError(t, process.Start(t, process.Options{DataDir: dir}).Stop())
	// A directory with the name of each file: even root cannot read it as a file.
	for _, file := range filesOf(t, dir) {
		require.NoError(t, os.Rename(file, file+".away"))
		require.NoError(t, os.Mkdir(file, 0o700))
	}
	requireStartError(t, process.Options{DataDir: dir}, dir)
}

// TestDamagedState: a node does not take a damaged data directory for an empty one. It would forget
// epochs and doubts.
func TestDamagedState(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func([]byte) []byte{
		"torn":    func(b []byte) []byte { return b[:len(b)/2] },
		"flipped": func(b []byte) []byte { b[len(b)/2] ^= 0x55; return b },
		"empty":   func([]byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			dir := process.DataDir(t)
			require.NoError(t, process.Start(t, process.Options{DataDir: dir, Flags: []string{"--shards", "4"}}).Stop())
			damaged := 0
			for _, file := range filesOf(t, dir) {
				content, err := os.ReadFile(file)
				require.NoError(t, err)
				if len(content) < 16 {
					continue // a lock file has no state
				}
				require.NoError(t, os.WriteFile(file, damage(content), 0o600))
				damaged++
			}
			require.Positive(t, damaged, "no file with epochs")
			requireStartError(t, process.Options{DataDir: dir, Flags: []string{"--shards", "4"}}, dir)
		})
	}
}

func TestDamagedLogKeepsTheSavedValues(t *testing.T) {
	t.Parallel()
	o := process.Options{DataDir: process.DataDir(t), Flags: []string{"--warm-restart", "15m"}}
	p := process.Start(t, o)
	require.Equal(t, []string{"STORED"}, send(t, dial(t, p.Listen), "set k 0 0 1\r\nv\r\n", 1))
	require.NoError(t, p.Stop())
	path := filepath.Join(o.DataDir, "raft.db")
	good, err := os.ReadFile(path)
	require.NoError(t, err)
	files := filesOf(t, o.DataDir)
	heads := 2 * os.Getpagesize()
	for _, damaged := range [][]byte{nil, good[:heads], slices.Concat(good[:heads], make([]byte, len(good)-heads))} {
		require.NoError(t, os.WriteFile(path, damaged, 0o600))
		require.Equal(t, 2, requireStartError(t, o, o.DataDir, "is damaged", "runbook"))
		require.Equal(t, files, filesOf(t, o.DataDir))
	}
	require.NoError(t, os.WriteFile(path, good, 0o600))
	p = process.Start(t, o)
	require.Equal(t, []string{"VALUE k 0 1", "v", "END"}, send(t, dial(t, p.Listen), "get k\r\n", 3))
}

func TestDataDirInUse(t *testing.T) {
	t.Parallel()
	dir := process.DataDir(t)
	p := process.Start(t, process.Options{DataDir: dir})
	requireStartError(t, process.Options{DataDir: dir}, dir)
	require.Equal(t, []string{"MN"}, send(t, dial(t, p.Listen), "mn\r\n", 1), "the first process keeps serving")
	// A paused process keeps the directory.
	require.NoError(t, p.Signal(syscall.SIGSTOP))
	requireStartError(t, process.Options{DataDir: dir}, dir)
	require.NoError(t, p.Signal(syscall.SIGCONT))
	require.NoError(t, p.Kill())
	process.Start(t, process.Options{DataDir: dir})
}

func TestBadFlags(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{
		"--no-such-flag":     {"--no-such-flag"},
		"--memory":           {"--memory", "lots"},
		"--shards":           {"--shards", "0"},
		"--listen":           {"--listen", "nonsense"},
		"--config":           {"--config", "/nonexistent/leasecached.toml"},
		"stray":              {"stray"},
		"--cluster-id":       {"--ephemeral", "--volatile-intents"},
		"--stall-timeout":    {"--stall-timeout", "soon"},
		"--volatile-intents": {"--volatile-intents=perhaps"},
	} {
		t.Run(name, func(t *testing.T) {
			requireStartError(t, process.Options{Flags: flags}, strings.TrimPrefix(name, "--"))
		})
	}
}

func TestShardCountIsFixed(t *testing.T) {
	t.Parallel()
	dir := process.DataDir(t)
	require.NoError(t, process.Start(t, process.Options{DataDir: dir, Flags: []string{"--shards", "8"}}).Stop())
	requireStartError(t, process.Options{DataDir: dir, Flags: []string{"--shards", "16"}}, "8", "16")
	m, _ := readMap(t, process.Start(t, process.Options{DataDir: dir}).Listen)
	require.Equal(t, 8, m.Shards, "without the flag the cluster's count applies")
}

func TestStopWithParkedReader(t *testing.T) {
	t.Parallel()
	const drainTimeout = patience // a stop that waits for the reader takes this long
	p := process.Start(t, process.Options{Flags: []string{"--drain-timeout", drainTimeout.String()}})
	holder, parked, idle := dial(t, p.Listen), dial(t, p.Listen), dial(t, p.Listen)
	require.Contains(t, send(t, holder, "lg k e60000\r\n", 1)[0], "LE L")
	_, err := io.WriteString(parked, "lg k v w60000\r\nset side 0 0 1\r\nx\r\n")
	require.NoError(t, err)
	require.Equal(t, []string{"MN"}, send(t, idle, "mn\r\n", 1))
	time.Sleep(100 * time.Millisecond)

	begun := time.Now()
	require.NoError(t, p.Signal(syscall.SIGTERM))
	for _, c := range []net.Conn{parked, holder, idle} {
		_, err := io.Copy(io.Discard, c)
		if err != nil {
			require.ErrorIs(t, err, syscall.ECONNRESET, "a reply and a close, or only a close")
		}
	}
	code, err := p.Wait(patience)
	require.NoError(t, err)
	require.Zero(t, code, p.Log())
	require.Less(t, time.Since(begun), drainTimeout/2)
}

// Clients that keep sending requests do not delay a stop.
func TestStopUnderLoad(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	p := process.Start(t, process.Options{})
	done := make(chan struct{})
	c := dial(t, p.Listen)
	go func() {
		defer close(done)
		for {
			if _, err := io.WriteString(c, "lg k\r\nld k\r\n"); err != nil {
				return
			}
		}
	}()
	go func() { _, _ = io.Copy(io.Discard, c) }() // ends with the connection
	time.Sleep(100 * time.Millisecond)
	require.NoError(t, p.Stop())
	<-done
}

// TestFastRestart measures the time from the end of one process to the first reply of the next. A node
// that waited for the end of its former session would miss the limit.
func TestFastRestart(t *testing.T) {
	process.NeedsQuiet(t)
	t.Parallel()
	dir, flags := process.DataDir(t), []string{"--session-ttl", "30s"}
	p := process.Start(t, process.Options{DataDir: dir, Flags: flags})
	require.Contains(t, send(t, dial(t, p.Listen), "lw k F e60000\r\n", 1)[0], "HD L")
	for _, end := range []func() error{p.Kill, func() error { return p.Stop() }} {
		require.NoError(t, end())
		begun := time.Now()
		p = process.Start(t, process.Options{DataDir: dir, Flags: flags})
		require.Equal(t, []string{"QU X"}, send(t, dial(t, p.Listen), "lg k\r\n", 1))
		took := time.Since(begun)
		t.Logf("served %v after the start", took)
		limit := 15 * time.Second // half a session
		if process.QuietMachine() {
			limit = time.Second
		}
		require.Less(t, took, limit)
	}
}

// TestPause: a paused process resumes, and the leases and intents that expired meanwhile stay expired.
func TestPause(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	p := process.Start(t, process.Options{})
	c := dial(t, p.Listen)
	require.Contains(t, send(t, c, "lg k e300\r\n", 1)[0], "LE L")
	require.Contains(t, send(t, c, "lw i F e300\r\n", 1)[0], "HD L")
	require.NoError(t, p.Signal(syscall.SIGSTOP))
	time.Sleep(600 * time.Millisecond)
	require.NoError(t, p.Signal(syscall.SIGCONT))
	require.Contains(t, send(t, c, "lg k\r\n", 1)[0], "LE L")
	require.Equal(t, []string{"QU X"}, send(t, c, "lg i\r\n", 1))
}

// The process survives when it logs a line and the reader of its log is gone.
func TestClosedLogPipe(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	addr := process.ReserveAddr(t)
	cmd := exec.Command(process.Binary(t, "leasecached"), "--listen", addr, "--admin", "127.0.0.1:0", "--memory", "64MiB", "--ephemeral")
	cmd.Stderr = w
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // fails after a test that passed: the process has ended
	require.NoError(t, w.Close())
	require.Eventually(t, func() bool { return repliesToMN(addr) }, patience, 5*time.Millisecond)
	require.NoError(t, r.Close())
	c := dial(t, addr)
	_, err = c.Write([]byte{0x80}) // which is logged
	require.NoError(t, err)
	_, err = io.Copy(io.Discard, c)
	require.NoError(t, err)
	require.Equal(t, []string{"MN"}, send(t, dial(t, addr), "mn\r\n", 1))
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait())
}

// Other users can neither read nor write the epochs.
func TestDataDirIsPrivate(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(process.DataDir(t), "made", "by-the-daemon")
	require.NoError(t, os.Mkdir(filepath.Dir(dir), 0o755))
	p := process.Start(t, process.Options{DataDir: dir})
	require.NoError(t, p.Stop())
	info, err := os.Stat(dir)
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o700), info.Mode().Perm())
	files := filesOf(t, dir)
	require.NotEmpty(t, files)
	for _, file := range files {
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.Equal(t, fs.FileMode(0o600), info.Mode().Perm(), file)
	}
}

func filesOf(t *testing.T, dir string) []string {
	t.Helper()
	var out []string
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			out = append(out, path)
		}
		return err
	}))
	return out
}
