package system

import (
	"io"
	"io/fs"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func dialUnix(t *testing.T, path string) net.Conn {
	t.Helper()
	c, err := net.Dial("unix", path)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	require.NoError(t, c.SetDeadline(time.Now().Add(patience)))
	return c
}

// The socket works after a stop and after a crash, with a TCP port and without one.
func TestUnixSocket(t *testing.T) {
	t.Parallel()
	path := process.SocketPath(t)
	p := process.Start(t, process.Options{Flags: []string{"--unix-socket", path, "--unix-mode", "0770"}})
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o770), info.Mode().Perm())
	require.Equal(t, []string{"STORED"}, send(t, dialUnix(t, path), "set k 0 0 1\r\nx\r\n", 1))
	require.Equal(t, []string{"VALUE k 0 1", "x", "END"}, send(t, dial(t, p.Listen), "get k\r\n", 3))
	requireStartError(t, process.Options{Flags: []string{"--unix-socket", path}}, path, "another process is listening on it")
	require.NoError(t, p.Stop())
	require.NoFileExists(t, path)

	p = process.Start(t, process.Options{Flags: []string{"--unix-socket", path, "--listen", "none"}})
	require.Equal(t, "none", p.Listen)
	require.Equal(t, []string{"MN"}, send(t, dialUnix(t, path), "mn\r\n", 1))
	require.NoError(t, p.Kill())
	require.FileExists(t, path)

	p = process.Start(t, process.Options{Flags: []string{"--unix-socket", path, "--listen="}})
	c := dialUnix(t, path)
	require.Equal(t, []string{"MN"}, send(t, c, "mn\r\n", 1))
	require.NoError(t, p.Stop())
	require.NoFileExists(t, path)
	_, err = io.Copy(io.Discard, c)
	require.NoError(t, err, "closed, not reset")
}

func TestBadUnixSocket(t *testing.T) {
	t.Parallel()
	file := process.SocketPath(t)
	require.NoError(t, os.WriteFile(file, []byte("precious"), 0o600))
	requireStartError(t, process.Options{Flags: []string{"--unix-socket", file}}, file, "not a socket")
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "precious", string(content))
	requireStartError(t, process.Options{Flags: []string{"--listen", "none"}}, "--unix-socket")
}
