package clients

import (
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// server is a running server, with the shell command that starts another one of its kind in place of memcached.
type server struct {
	host, port string
	standIn    string
}

func (s server) address() string { return net.JoinHostPort(s.host, s.port) }

// against runs f with a new memcached, if it is installed, and with a new leasecached.
func against(t *testing.T, f func(t *testing.T, s server)) {
	t.Helper()
	t.Run("memcached", func(t *testing.T) {
		t.Parallel()
		if s, ok := startMemcached(t); ok {
			f(t, s)
		}
	})
	t.Run("leasecached", func(t *testing.T) {
		t.Parallel()
		f(t, startLeasecached(t))
	})
}

// startLeasecached starts a leasecached without a data directory. Its epochs begin at a random large number, so that cas
// values have their greatest length, and a client that stores them as floating-point numbers fails.
func startLeasecached(t *testing.T) server {
	t.Helper()
	p := process.Start(t, process.Options{Flags: []string{"--ephemeral"}})
	host, port, err := net.SplitHostPort(p.Listen)
	require.NoError(t, err)
	return server{host: host, port: port, standIn: "exec " + process.Binary(t, "leasecached") + " memcached -u " + userName(t) + ` "$@"`}
}

// startMemcached starts memcached on a free port.
func startMemcached(t *testing.T) (server, bool) {
	t.Helper()
	path, err := process.LookPath(t, "memcached")
	if err != nil {
		absent(t, "memcached", "memcached")
		return server{}, false
	}
	me := userName(t)
	ports := filepath.Join(t.TempDir(), "ports")
	cmd := exec.Command(path, "-u", me, "-l", "127.0.0.1", "-p", "-1", "-U", "0")
	cmd.Env = append(os.Environ(), "MEMCACHED_PORT_FILENAME="+ports)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it reports the kill
	})
	var port string
	require.Eventually(t, func() bool {
		content, _ := os.ReadFile(ports) // not there yet
		_, port, _ = strings.Cut(strings.TrimSpace(string(content)), "TCP INET: ")
		return port != ""
	}, time.Minute, 10*time.Millisecond, "memcached did not write its port")
	return server{host: "127.0.0.1", port: port, standIn: "exec " + path + " -u " + me + ` "$@"`}, true
}

// userName is the argument of -u, without which both refuse to run as root.
func userName(t *testing.T) string {
	t.Helper()
	me, err := user.Current()
	require.NoError(t, err)
	return me.Username
}
