package clients

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/bradfitz/gomemcache/memcache"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestClientsWithTLS(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	ca, users := process.NewCA(t), filepath.Join(t.TempDir(), "users")
	require.NoError(t, os.WriteFile(users, []byte("ann:secret\n"), 0o600))
	p := process.Start(t, process.Options{TLS: ca, Flags: []string{"--ephemeral", "--auth-file", users, "--handshake-timeout", "1m"}})
	authority := filepath.Join(ca.Dir, "ca.crt")

	t.Run("gomemcache", func(t *testing.T) {
		c := memcache.New(p.Listen)
		defer c.Close()
		c.Timeout, c.DialContext = time.Minute, (&tls.Dialer{Config: ca.Config(ca.Admin)}).DialContext
		require.NoError(t, c.Set(&memcache.Item{Key: "go", Value: []byte("v")}))
		item, err := c.Get("go")
		require.NoError(t, err)
		require.Equal(t, "v", string(item.Value))
	})

	t.Run("pymemcache", func(t *testing.T) {
		if command(t, time.Minute, python, "-c", "import pymemcache").Run() != nil {
			absent(t, "pymemcache", "python3-pymemcache")
			return
		}
		host, port, err := net.SplitHostPort(p.Listen)
		require.NoError(t, err)
		program{
			args:   []string{python, "-B", "testdata/python/pymemcache_tls.py", host, port, authority},
			output: `TLS required.*\n.*unauthenticated.*\nTLSv1.3\n$`,
		}.run(t, "", server{})
	})

	t.Run("openssl", func(t *testing.T) {
		if _, err := process.LookPath(t, "openssl"); err != nil {
			absent(t, "openssl", "openssl")
			return
		}
		args := []string{"s_client", "-connect", p.Listen, "-CAfile", authority, "-verify_return_error", "-brief"}
		said, err := command(t, time.Minute, "openssl", append(args, "-tls1_2")...).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(said), "alert protocol version")

		converse(t, command(t, time.Minute, "openssl", args...), [][2]string{
			{"set auth 0 0 10\r\nann secret\r\n", "STORED"},
			{"K\n", "KEYUPDATE"}, // both sides change their keys
			{"mn\r\n", "MN"},
			{"quit\r\n", ""}, // it would fail without the closing alert
		})
	})
}

// converse runs a program. Each step is an input, and the start of a line to wait for.
func converse(t *testing.T, cmd *exec.Cmd, steps [][2]string) {
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())
	lines := bufio.NewScanner(out)
	for _, step := range steps {
		_, err := io.WriteString(in, step[0])
		require.NoError(t, err)
		for !strings.HasPrefix(lines.Text(), step[1]) {
			require.True(t, lines.Scan(), "no %q", step[1])
			t.Log(lines.Text())
		}
	}
	require.NoError(t, cmd.Wait())
}
