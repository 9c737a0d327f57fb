package system

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// startStandin starts `leasecached memcached` with memcached's flags. Root must name the user
// to run as. Tests use port -1 and loopback.
func startStandin(t *testing.T, flags ...string) (p *process.Process, ports string) {
	t.Helper()
	me, err := user.Current()
	require.NoError(t, err)
	ports = filepath.Join(t.TempDir(), "ports")
	p, err = process.Spawn(t, process.Options{
		Bare:  true,
		Flags: append([]string{"memcached", "-u", me.Username}, flags...),
		Env:   []string{"MEMCACHED_PORT_FILENAME=" + ports},
	})
	require.NoError(t, err)
	return p, ports
}

// readPorts waits for the file with the ports, which must list n of them.
func readPorts(t *testing.T, ports string, p *process.Process, n int) []string {
	t.Helper()
	var all []string
	require.Eventually(t, func() bool {
		text, err := os.ReadFile(ports)
		for _, m := range regexp.MustCompile(`(?m)^TCP INET: (\d+)$`).FindAllStringSubmatch(string(text), -1) {
			all = append(all, net.JoinHostPort("127.0.0.1", m[1]))
		}
		return err == nil || !p.Alive()
	}, patience, 5*time.Millisecond)
	require.Len(t, all, n, p.Log())
	return all
}

func requireExit(t *testing.T, p *process.Process, code int) {
	t.Helper()
	got, err := p.Wait(process.StopTimeout)
	require.NoError(t, err)
	require.Equal(t, code, got, p.Log())
}

// TestMemcachedFlags uses command lines like those in the tests of memcached and its clients.
func TestMemcachedFlags(t *testing.T) {
	t.Parallel()
	t.Run("ports", func(t *testing.T) {
		p, ports := startStandin(t, "-o", "relaxed_privileges", "-l", "127.0.0.1,127.0.0.1", "-p", "-1", "-U", "0", "-vvm", "32", "-n", "48")
		for i, at := range readPorts(t, ports, p, 2) {
			c := dial(t, at)
			require.Equal(t, []string{[]string{"NOT_FOUND", "DELETED"}[i], "STORED"}, send(t, c, "delete k\r\nset k 0 0 1\r\nv\r\n", 2))
			require.Regexp(t, `^VERSION 1\.6\.47 `, send(t, c, "version\r\n", 1)[0])
		}
		requireLogs(t, p, `options="-n 48"`)
		requireLogs(t, p, "admin=none")
		require.NoError(t, p.Signal(syscall.SIGUSR1))
		requireExit(t, p, 0)
	})
	t.Run("all addresses", func(t *testing.T) {
		p, ports := startStandin(t, "-p", "-1", "-v")
		readPorts(t, ports, p, 1)
		// The process logs this after it wrote the file with the ports.
		require.Eventually(t, func() bool { return strings.Contains(p.Log(), "other machines can reach this address") }, patience, 5*time.Millisecond, p.Log())
		require.NoError(t, p.Stop())
	})
	t.Run("denied", func(t *testing.T) {
		p, ports := startStandin(t, "-l", "127.0.0.1", "-p", "-1", "-FXWA")
		c := dial(t, readPorts(t, ports, p, 1)[0])
		require.Equal(t, []string{
			"CLIENT_ERROR flush_all not allowed", "CLIENT_ERROR watch commands not allowed", "ERROR metadump not allowed",
			"ERROR key dump not allowed", "CLIENT_ERROR stats detail not allowed", "CLIENT_ERROR stats cachedump not allowed",
		}, send(t, c, "flush_all\r\nwatch fetchers\r\nlru_crawler metadump all\r\nlru_crawler mgdump all\r\nstats detail on\r\nstats cachedump 1 1\r\n", 6))
		settings := strings.Join(send(t, c, "stats settings\r\n", 30), "\n")
		require.Contains(t, settings, "STAT flush_enabled no")
		require.Contains(t, settings, "STAT dump_enabled no")
		_, err := c.Write([]byte("shutdown\r\n"))
		require.NoError(t, err)
		requireExit(t, p, 0)
	})
	t.Run("socket", func(t *testing.T) {
		path := process.SocketPath(t)
		p, ports := startStandin(t, "-s", path, "-a", "0770", "-p", "1")
		require.Eventually(t, func() bool { c, err := net.Dial("unix", path); return err == nil && c.Close() == nil }, patience, 5*time.Millisecond)
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, fs.FileMode(0o770), info.Mode().Perm())
		require.NoFileExists(t, ports)
		require.NoError(t, p.Stop())
	})
	t.Run("users", func(t *testing.T) {
		path := users(t, "ann:secret\n")
		p, ports := startStandin(t, "-l", "127.0.0.1,proto[negotiating]:127.0.0.1", "-p", "-1", "-Y", path, "-v")
		all := readPorts(t, ports, p, 2)
		for _, at := range all { // the protocol of one address is no way around the login
			require.Equal(t, []string{"CLIENT_ERROR unauthenticated"}, send(t, dial(t, at), "get foo\r\n", 1))
		}
		at := all[0]
		require.NoError(t, p.Signal(syscall.SIGHUP))
		require.Eventually(t, func() bool { return strings.Contains(p.Log(), "reloaded the authentication file") }, patience, 5*time.Millisecond)
		require.Equal(t, []string{"STORED"}, send(t, dial(t, at), "set a 0 0 10\r\nann secret\r\n", 1))
		require.NoError(t, p.Stop())
	})
	t.Run("port in use", func(t *testing.T) {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer ln.Close()
		_, port, _ := net.SplitHostPort(ln.Addr().String())
		p, _ := startStandin(t, "-l", "127.0.0.1", "-p", port)
		requireExit(t, p, 71)
		require.Contains(t, p.Log(), "failed to listen on one of interface(s) 127.0.0.1: Address already in use\n")
		p, _ = startStandin(t, "-l", "127.0.0.1:"+port, "-d")
		requireExit(t, p, 71)
		require.Contains(t, p.Log(), "Address already in use\n", "-d does not hide the error")
	})
}

// With -d the command returns when the server runs. The server removes its pid file when it stops.
func TestMemcachedDaemon(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	pidFile := filepath.Join(t.TempDir(), "pid")
	first, ports := startStandin(t, "-d", "-l", "127.0.0.1", "-p", "-1", "-P", pidFile)
	requireExit(t, first, 0)
	text, err := os.ReadFile(pidFile)
	require.NoError(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	require.NoError(t, err)
	t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) }) // fails after a test that passed: the process has ended
	require.NotEqual(t, first.PID(), pid)
	at := readPorts(t, ports, first, 1)[0]
	require.Equal(t, []string{"MN"}, send(t, dial(t, at), "mn\r\n", 1))
	session, _, errno := syscall.RawSyscall(syscall.SYS_GETSID, uintptr(pid), 0, 0)
	require.Zero(t, errno)
	require.EqualValues(t, pid, session, "the server has its own session, so a closed terminal does not stop it")

	require.NoError(t, syscall.Kill(pid, syscall.SIGTERM))
	require.Eventually(t, func() bool {
		_, err := net.Dial("tcp", at)
		_, left := os.Stat(pidFile)
		return err != nil && left != nil
	}, process.StopTimeout, 5*time.Millisecond)
}

// Root must name the user to run as, who then owns the process and the socket. Other users keep their own.
func TestMemcachedUser(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	path := process.SocketPath(t)
	p, err := process.Spawn(t, process.Options{Bare: true, Flags: []string{"memcached", "-s", path}})
	require.NoError(t, err)
	if os.Getuid() == 0 {
		requireExit(t, p, 64)
		require.Contains(t, p.Log(), "must add '-u root' to start as root\n")
		p, err = process.Spawn(t, process.Options{Bare: true, Flags: []string{"memcached", "-s", path, "-u", "no-such-user"}})
		require.NoError(t, err)
		requireExit(t, p, 67)
		require.Contains(t, p.Log(), "can't find the user no-such-user to switch to\n")
		p, err = process.Spawn(t, process.Options{Bare: true, Flags: []string{"memcached", "-s", path, "-vu", "nobody"}})
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool { return strings.Contains(p.Log(), "msg=serving") || !p.Alive() || os.Getuid() != 0 },
		patience, 5*time.Millisecond)
	want := os.Getuid()
	if want == 0 {
		nobody, err := user.Lookup("nobody")
		require.NoError(t, err)
		want, err = strconv.Atoi(nobody.Uid)
		require.NoError(t, err)
		process.NeedsLinux(t, "/proc")
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
		require.NoError(t, err)
		require.Regexp(t, fmt.Sprintf(`(?m)^Uid:\t%d\t%d\t%d\t%d$`, want, want, want, want), string(status))
		require.Regexp(t, `(?m)^Groups:\s*$`, string(status))
	}
	var owner uint32
	require.Eventually(t, func() bool {
		info, err := os.Stat(path)
		if err == nil {
			owner = info.Sys().(*syscall.Stat_t).Uid
		}
		return err == nil
	}, patience, 5*time.Millisecond)
	require.EqualValues(t, want, owner)
	require.NoError(t, p.Stop())
}
