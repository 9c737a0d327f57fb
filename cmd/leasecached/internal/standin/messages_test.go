package standin

import (
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/node"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestPortInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	_, port, err := net.SplitHostPort(taken.Addr().String())
	require.NoError(t, err)
	var out, log strings.Builder
	code := Main([]string{"-u", "root", "-l", "127.0.0.1", "-p", port}, &out, &log)
	require.Equal(t, exitOS, code, log.String())
	require.Contains(t, log.String(), "failed to listen on one of interface(s) 127.0.0.1: Address already in use\nuse another port with -p, or another address with -l\n")
}

func TestSocketReplacesPort(t *testing.T) {
	for line, want := range map[string]bool{
		"-s /s": false, "-s /s -p 0": false, "-p 11": false, "-s /s -p 11": true, "-s /s -l 127.0.0.1": true,
	} {
		s, err := parseFlags(strings.Fields(line))
		require.NoError(t, err)
		var log lockedBuffer
		s.warn(slog.New(slog.NewTextHandler(&log, nil)), nil)
		require.Equal(t, want, strings.Contains(log.String(), "no port is opened: -s takes the place of -p and -l"), "%s: %s", line, log.String())
	}
}

// start runs memcached's flags in this process; end returns the log.
func start(t *testing.T, args ...string) (c *node.Command, end func() string) {
	t.Helper()
	var log lockedBuffer
	s, err := parseFlags(args)
	require.NoError(t, err)
	cfg, err := s.toConfig(&log)
	require.NoError(t, err)
	c = node.NewCommand(nil, &log, &log)
	c.Configure(cfg)
	serve(t, c)
	return c, func() string {
		require.NoError(t, c.Close())
		return log.String()
	}
}

func talk(t *testing.T, addr, send, until string) {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer nc.Close()
	require.NoError(t, nc.SetDeadline(time.Now().Add(time.Minute)))
	_, err = nc.Write([]byte(send))
	require.NoError(t, err)
	got, buf := "", make([]byte, 4096)
	for !strings.Contains(got, until) {
		n, err := nc.Read(buf)
		got += string(buf[:n])
		require.NoError(t, err, got)
	}
}

func TestLogsAddresses(t *testing.T) {
	process.NeedsAddress(t, "127.0.0.2")
	c, end := start(t, "-v", "-p", "-1", "-l", "127.0.0.1,127.0.0.2")
	require.Regexp(t, "listen="+regexp.QuoteMeta(c.Addr())+`,127\.0\.0\.2:[1-9]\d* `, end())
}

// Messages do not name flags that this mode does not have.
func TestMessages(t *testing.T) {
	c, end := start(t, "-vv", "-p", "-1", "-l", "127.0.0.1")
	talk(t, c.Addr(), "lw k F\r\n", "this node keeps nothing on disk and gives no write intents")
	talk(t, c.Addr(), "mn\r\nGET / HTTP/1.1\r\n\r\n", "MN\r\n")
	require.NotContains(t, end(), "--")
}

// -vv shows connections and what their commands do.
func TestTrace(t *testing.T) {
	for flag, want := range map[string]bool{"-v": false, "-vv": true} {
		c, end := start(t, flag, "-p", "-1", "-l", "127.0.0.1")
		talk(t, c.Addr(), "set key 0 0 1\r\nx\r\nget key\r\ndelete key\r\n", "DELETED")
		log := end()
		for _, line := range []string{"type=conn_new ", "type=item_store key=key status=stored cmd=set ", "type=item_get key=key status=found ", "type=deleted key=key ", "type=conn_close "} {
			require.Equal(t, want, strings.Contains(log, line), "%s %s: %s", flag, line, log)
		}
	}
}

// An unread log delays neither clients nor the stop.
func TestUnreadTrace(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	defer w.Close()
	s, err := parseFlags([]string{"-vv", "-s", process.SocketPath(t)})
	require.NoError(t, err)
	cfg, err := s.toConfig(w)
	require.NoError(t, err)
	c := node.NewCommand(nil, w, io.Discard)
	c.Configure(cfg)
	serve(t, c)
	nc, err := net.Dial("unix", c.Addr())
	require.NoError(t, err)
	_, err = nc.Write([]byte(strings.Repeat("get key\r\n", 20_000) + "mn\r\n"))
	require.NoError(t, err)
	got, buf := "", make([]byte, 1<<16)
	for !strings.HasSuffix(got, "MN\r\n") {
		n, err := nc.Read(buf)
		require.NoError(t, err)
		got = (got + string(buf[:n]))[max(0, len(got)+n-8):]
	}
	require.NoError(t, nc.Close())
	require.NoError(t, c.Close())
}

// serve runs a command in the background and returns when it serves.
func serve(t *testing.T, c *node.Command) {
	t.Helper()
	end := make(chan error, 1)
	go func() { end <- c.Run(t.Context()) }()
	select {
	case <-c.Ready():
	case err := <-end:
		t.Fatalf("the command ended before it served: %v", err)
	}
}

type lockedBuffer struct {
	mu sync.Mutex
	b  strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func TestHint(t *testing.T) {
	for line, want := range map[string]bool{"-m 64": true, "--port=9": true, "-z": false, "--listen :1 --memroy 1": false, "-- -m": false} {
		require.Equal(t, want, Hint(strings.Fields(line)) != "", line)
	}
}
