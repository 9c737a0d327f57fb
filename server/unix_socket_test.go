package server

import (
	"bufio"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard/single"
)

func dialUnix(t testing.TB, path string) *testClient {
	t.Helper()
	nc, err := net.Dial("unix", path)
	require.NoError(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return &testClient{t: t, nc: nc, r: bufio.NewReader(nc)}
}

func TestUnixSocketBesideThePort(t *testing.T) {
	path := process.SocketPath(t)
	s := start(t, func(c *Config) { c.UnixSocket = path })
	near, far := dialUnix(t, path), dial(t, s)
	near.send("set k 0 0 1\nx\n")
	near.expect("STORED")
	far.send("get k\n")
	far.expect("VALUE k 0 1", "x", "END")
	token := far.lease("l")
	near.send("lg l v w60000\n")
	far.send("ls l 1 L" + token + "\ny\n")
	near.expect("VA 1", "y")
}

func TestUnixSocketAlone(t *testing.T) {
	path := process.SocketPath(t)
	s := start(t, func(c *Config) { c.Listen, c.UnixSocket = NoPort, path })
	require.Equal(t, path, s.Addr().String())
	p := dialUnix(t, path)
	p.send("mn\n")
	p.expect("MN")
}

func TestUnixSocketHasItsMode(t *testing.T) {
	for mode, want := range map[fs.FileMode]fs.FileMode{0: 0o700, 0o777: 0o777, 0o660: 0o660} {
		path := process.SocketPath(t)
		start(t, func(c *Config) { c.UnixSocket, c.UnixMode = path, mode })
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, want, info.Mode().Perm())
	}
}

// tryServer starts a server with a Unix socket.
func tryServer(t testing.TB, path string) (*Server, error) {
	t.Helper()
	keeper, err := single.Ephemeral(single.Options{Shards: 1}, false)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, keeper.Close()) })
	return New(Config{Listen: NoPort, UnixSocket: path, Memory: 64 << 20, Loops: *loops, Ring: *ring, Keeper: keeper})
}

// The socket of a dead process is replaced.
func TestStaleUnixSocketIsReplaced(t *testing.T) {
	path := process.SocketPath(t)
	ln, err := net.Listen("unix", path)
	require.NoError(t, err)
	ln.(*net.UnixListener).SetUnlinkOnClose(false)
	require.NoError(t, ln.Close())
	require.FileExists(t, path)
	start(t, func(c *Config) { c.UnixSocket = path })
	p := dialUnix(t, path)
	p.send("mn\n")
	p.expect("MN")
}

func TestUnixSocketReplacesNothingElse(t *testing.T) {
	path := process.SocketPath(t)
	start(t, func(c *Config) { c.UnixSocket = path })
	_, err := tryServer(t, path)
	require.ErrorContains(t, err, "another process is listening on it")
	p := dialUnix(t, path)
	p.send("mn\n")
	p.expect("MN")

	file := process.SocketPath(t)
	require.NoError(t, os.WriteFile(file, []byte("precious"), 0o600))
	link := process.SocketPath(t)
	require.NoError(t, os.Symlink(path, link))
	for _, other := range []string{file, filepath.Dir(file), link} {
		_, err = tryServer(t, other)
		require.ErrorContains(t, err, "not a socket", other)
	}
	content, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "precious", string(content))

	_, err = tryServer(t, filepath.Join(file, "below"))
	require.ErrorContains(t, err, "not a directory")
	_, err = tryServer(t, "/"+strings.Repeat("x", 200))
	require.ErrorContains(t, err, "too long")
	_, err = tryServer(t, "a\x00b")
	require.Error(t, err)
}

// A stop removes the socket, unless another process has replaced it.
func TestStopRemovesItsUnixSocket(t *testing.T) {
	path := process.SocketPath(t)
	s, err := tryServer(t, path)
	require.NoError(t, err)
	require.FileExists(t, path)
	require.NoError(t, s.Stop(t.Context()))
	require.NoFileExists(t, path)

	s, err = tryServer(t, path)
	require.NoError(t, err)
	require.NoError(t, os.Remove(path))
	next, err := tryServer(t, path)
	require.NoError(t, err)
	require.NoError(t, s.Stop(t.Context()))
	require.FileExists(t, path)
	require.NoError(t, next.Stop(t.Context()))
	require.NoFileExists(t, path)
}

// An abstract socket would have no permissions.
func TestUnixSocketIsAlwaysAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	s, err := tryServer(t, "@name")
	require.NoError(t, err)
	require.FileExists(t, "@name")
	require.NoError(t, s.Stop(t.Context()))
}
