package node

import (
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func newRealHarness() *harness {
	h := newHarness()
	h.listen = listen
	return h
}

var freePorts = []string{"--ephemeral", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"}

// The store accepts every size that Validate accepts.
func TestSmallestMemory(t *testing.T) {
	for _, sizes := range [][2]string{{"1MiB", "1KiB"}, {"1MiB", "64KiB"}, {"16MiB", "1MiB"}, {"2000000", "125000"}} {
		stop := newRealHarness().start(t, append(freePorts, "--memory", sizes[0], "--max-item-size", sizes[1])...)
		require.NoError(t, stop(), sizes)
	}
}

func TestAdminPort(t *testing.T) {
	h := newRealHarness()
	stop := h.start(t, append(freePorts, "--stop-delay", "0s")...)
	reply, err := http.Get("http://" + h.AdminAddr() + "/readyz")
	require.NoError(t, err)
	body, err := io.ReadAll(reply.Body)
	require.NoError(t, err)
	require.NoError(t, reply.Body.Close())
	require.Equal(t, "ready\n", string(body))
	require.NoError(t, stop())
}

func TestShutdownCommand(t *testing.T) {
	for _, how := range []string{"shutdown", "shutdown graceful"} {
		h := newRealHarness()
		ended := awaitReady(t, h.Command, func() error { return h.execute(t.Context(), append(freePorts, "--allow-shutdown")) })
		nc, err := net.Dial("tcp", h.Addr())
		require.NoError(t, err)
		_, err = io.WriteString(nc, how+"\r\nmn\r\n")
		require.NoError(t, err)
		require.NoError(t, nc.SetReadDeadline(time.Now().Add(time.Minute)))
		reply, _ := io.ReadAll(nc) // the unread mn causes a reset
		require.Empty(t, reply)
		require.NoError(t, nc.Close())
		require.NoError(t, <-ended)
		require.Contains(t, h.stderr.String(), "a client sent the shutdown command")
		require.Contains(t, h.stderr.String(), "stopped")
	}
}

// A failed start leaves no port open.
func TestAdminPortInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	addr := process.ReserveAddr(t)
	err = newRealHarness().execute(t.Context(),
		[]string{"--ephemeral", "--listen", addr, "--admin", taken.Addr().String()})
	require.ErrorContains(t, err, "address already in use: use another port with --admin HOST:PORT")
	require.Equal(t, 1, ExitCode(err))
	again, err := net.Listen("tcp", addr)
	require.NoError(t, err, "the client port was closed")
	require.NoError(t, again.Close())
}

// After a reboot a service may start before the network.
func TestListenBeforeTheNetworkIsUp(t *testing.T) {
	err := suggestFlag(&net.OpError{Op: "listen", Net: "tcp", Err: os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)}, "listen")
	require.EqualError(t, err, "listen tcp: bind: "+syscall.EADDRNOTAVAIL.Error()+": this machine does not have the address of --listen; if the address is assigned later during boot, start the node when the network is up")
}

func TestReachableAddr(t *testing.T) {
	for _, c := range []struct{ addr, peers, advertise, want string }{
		{"127.0.0.1:1", "127.0.0.1:3", "", "127.0.0.1:1"},
		{"10.0.0.1:1", "10.0.0.1:3", "", "10.0.0.1:1"},
		{"[::]:1", "10.0.0.1:3", "", "10.0.0.1:1"},
		{"0.0.0.0:1", "0.0.0.0:3", "a.example", "a.example:1"},
		{"0.0.0.0:1", "0.0.0.0:3", "a.example:7", "a.example:1"},
		{"127.0.0.1:1", "10.0.0.1:3", "", ""}, // on another machine this is another node
		{"127.0.0.1:1", "0.0.0.0:3", "a.example", ""},
		{"/run/socket", "127.0.0.1:3", "", ""},
	} {
		require.Equal(t, c.want, reachableAddr(c.addr, c.peers, c.advertise), "%+v", c)
	}
}

func TestDefaultThreads(t *testing.T) {
	for _, c := range []struct {
		cores   int
		mib     int64
		threads int
	}{{2, 64, 2}, {8, 8, 8}, {192, 8, 8}, {192, 64, 8}, {192, 512, 64}, {192, 2048, 192}} {
		require.Equal(t, c.threads, defaultThreads(c.cores, c.mib<<20), "%d cores and %d MiB", c.cores, c.mib)
	}
}
