package node

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard/single"
)

// startPorts serves without the other steps of a Command.
func startPorts(t *testing.T, cfg config.Config, log io.Writer) (p ports, served <-chan error) {
	t.Helper()
	keeper, err := single.Ephemeral(single.Options{Shards: 4}, false)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, keeper.Close()) })
	cfg.Listen, cfg.Admin, cfg.Threads = "127.0.0.1:0", "127.0.0.1:0", 2
	cfg.Ephemeral = true
	n, err := listen(&Command{Config: cfg, log: slog.New(slog.NewTextHandler(log, nil)), keeper: keeper})
	require.NoError(t, err)
	end := make(chan error, 1)
	go func() { end <- n.Serve() }()
	return n.(ports), end
}

// Clients that do not read are cut off in time for the rest of the stop, which is clean.
func TestStopCutsClientsThatDoNotRead(t *testing.T) {
	for _, transport := range []string{"epoll", "goroutines"} {
		t.Run(transport, func(t *testing.T) {
			if transport == "epoll" {
				process.NeedsLinux(t, "epoll")
			}
			t.Parallel()
			var log lockedBuffer
			p, served := startPorts(t, config.Config{IO: transport, MaxItemSize: 32 << 20, Memory: 1 << 30, DrainTimeout: time.Hour}, &log)
			nc, err := net.Dial("tcp", p.Addr())
			require.NoError(t, err)
			defer nc.Close()
			const size = 20_000_000 // more than sockets hold
			_, err = fmt.Fprintf(nc, "set k 0 0 %d\r\n%s\r\nget k\r\n", size, strings.Repeat("v", size))
			require.NoError(t, err)
			_, err = io.ReadFull(nc, make([]byte, len("STORED\r\nVALUE")))
			require.NoError(t, err)

			p.stop.reserve = time.Hour - 3*time.Second // which the steps before the wait need on a busy machine
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			require.NoError(t, p.Stop(ctx))
			require.NoError(t, <-served)
			require.Contains(t, log.String(), `msg="closed connections whose clients had not read their replies" clients=1 error="not finished within --drain-timeout 1h0m0s"`)
		})
	}
}

// statusOf returns the reply of the admin port.
func statusOf(t *testing.T, n service, path string) (status int, body string) {
	t.Helper()
	reply, err := http.Get("http://" + n.AdminAddr() + path)
	require.NoError(t, err)
	text, err := io.ReadAll(reply.Body)
	require.NoError(t, err)
	require.NoError(t, reply.Body.Close())
	return reply.StatusCode, string(text)
}

// If something watches /readyz, a node that stops first reports that, and serves on for --stop-delay.
func TestStopDelay(t *testing.T) {
	n, served := startPorts(t, config.Config{IO: "goroutines", StopDelay: time.Hour, DrainTimeout: 2 * time.Hour}, io.Discard)
	stopped := make(chan error, 1)
	status, _ := statusOf(t, n, "/readyz")
	require.Equal(t, http.StatusOK, status)

	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	go func() { stopped <- n.Stop(ctx) }()
	require.Eventually(t, func() bool {
		status, why := statusOf(t, n, "/readyz")
		return status == http.StatusServiceUnavailable && strings.Contains(why, "stopping")
	}, time.Minute, time.Millisecond)
	nc, err := net.Dial("tcp", n.Addr())
	require.NoError(t, err)
	defer nc.Close()
	_, err = io.WriteString(nc, "set k 0 0 1\r\nv\r\n")
	require.NoError(t, err)
	line, err := bufio.NewReader(nc).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "STORED\r\n", line, "a new client is served")
	status, _ = statusOf(t, n, "/healthz")
	require.Equal(t, http.StatusOK, status)
	cancel()
	require.ErrorIs(t, <-stopped, context.Canceled, "the test cuts the delay short")
	require.NoError(t, <-served)
}

// If nothing watches /readyz, ctrl-C needs no patience: other requests do not count.
func TestStopWithoutDelay(t *testing.T) {
	h := newRealHarness()
	stop := h.start(t, append(freePorts, "--stop-delay", "1h", "--drain-timeout", "1h")...)
	status, _ := statusOf(t, h.service, "/healthz")
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, h.stderr.String(), "stop_delay=59m57s drain_timeout=1h0m0s")
	begun := time.Now()
	require.NoError(t, stop())
	require.Less(t, time.Since(begun), time.Minute)
}

// A step that hangs, as with a disk that does not reply, does not keep the process beyond the limit.
func TestStopThatHangs(t *testing.T) {
	h := newHarness()
	h.listen = func(*Command) (service, error) { return endlessNode{}, nil }
	err := h.start(t, "--ephemeral", "--drain-timeout", "100ms")()
	require.EqualError(t, err, "stop: not finished within --drain-timeout 100ms")
	require.Equal(t, 1, ExitCode(err))
	require.NotContains(t, h.stderr.String(), "msg=stopped")
}

// endlessNode never finishes its stop.
type endlessNode struct{}

func (endlessNode) Serve() error               { select {} }
func (endlessNode) Stop(context.Context) error { select {} }
func (endlessNode) Reload() error              { return nil }
func (endlessNode) Addr() string               { return "nowhere" }
func (endlessNode) AdminAddr() string          { return "nowhere" }
func (endlessNode) Addrs() []net.Addr          { return nil }

func (endlessNode) Listening() <-chan struct{} { return closedChannel() }

func (endlessNode) ShutdownAsked() <-chan struct{} { return nil }
