package transport

import (
	"crypto/tls"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/test/process"
)

// hiddenClient makes only system calls that Go's scheduler does not see. Any other client would let a thread look into Go's poller.
type hiddenClient struct {
	t  *testing.T
	fd int
}

func dialHidden(t *testing.T, addr net.Addr) hiddenClient {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = unix.Close(fd) })
	require.NoError(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF, 4<<20))
	require.NoError(t, unix.Connect(fd, &unix.SockaddrInet4{Port: addr.(*net.TCPAddr).Port, Addr: [4]byte{127, 0, 0, 1}}))
	c := hiddenClient{t, fd}
	c.roundTrip()
	return c
}

func (c hiddenClient) send(text []byte) {
	for len(text) > 0 {
		n, _ := rawWrite(c.fd, text) // a signal may interrupt it
		text = text[max(n, 0):]
	}
}

// awaitReply returns false if there is none within the limit.
func (c hiddenClient) awaitReply(limit time.Duration) bool {
	for began := time.Now(); time.Since(began) < limit; {
		socket, timeout := unix.PollFd{Fd: int32(c.fd), Events: unix.POLLIN}, unix.NsecToTimespec(int64(limit-time.Since(began)))
		n, _, _ := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&socket)), 1, uintptr(unsafe.Pointer(&timeout)), 0, 0, 0)
		if n == 1 {
			_, _ = rawRead(c.fd, make([]byte, 16))
			return true
		}
	}
	return false
}

func (c hiddenClient) roundTrip() time.Duration {
	began := time.Now()
	c.send([]byte("mn\r\n"))
	assert.True(c.t, c.awaitReply(time.Minute))
	return time.Since(began)
}

// checkDelays repeats a step that returns the time of a request. Go's monitor would notice that request only after 10 ms.
func checkDelays(t *testing.T, step func() time.Duration) {
	var delays []time.Duration
	for range 11 {
		time.Sleep(3 * time.Duration(busyWindow) / 2) // so that all loops are quiet, and all threads asleep
		delays = append(delays, step())
	}
	slices.Sort(delays)
	t.Log(delays)
	process.CheckTime(t, delays[len(delays)/2], 3*time.Millisecond)
}

// 1 The thread in Go's poller wakes for a handshake, and computes it. 2 A request arrives for a quiet loop. 3 Nobody notices it.
func TestAHandshakeDelaysNoQuietLoop(t *testing.T) {
	process.NeedsQuiet(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	trusted, config := bothSides(t), new(tls.Config)
	clients, delays := make(chan hiddenClient, 1), make(chan time.Duration, 1)
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		delays <- (<-clients).roundTrip()
		return trusted, nil
	}
	_, addr := StartAdmitting(t, Admission{TLS: config, Plaintext: true}, 2, false)
	other := dialHidden(t, addr)
	checkDelays(t, func() time.Duration {
		nc, err := net.Dial("tcp", addr.String())
		require.NoError(t, err)
		defer nc.Close()
		time.Sleep(20 * time.Millisecond) // the handshake now waits in Go's poller
		clients <- other
		require.NoError(t, tls.Client(&lateWrites{Conn: nc}, trusted).Handshake())
		return <-delays
	})
}

// lateWrites lets its first bytes arrive when the writer's own thread has gone to sleep.
type lateWrites struct {
	net.Conn
	hasWritten bool
}

func (c *lateWrites) Write(b []byte) (int, error) {
	if c.hasWritten {
		return c.Conn.Write(b)
	}
	c.hasWritten = true
	raw, _ := c.Conn.(*net.TCPConn).SyscallConn() // it fails only for nil
	_ = raw.Control(func(fd uintptr) {
		// The kernel holds corked bytes back for 200 ms.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1)
	})
	return c.Conn.Write(b)
}

// 1 The thread in Go's poller wakes for a loop with much to do. 2 A request arrives for a quiet loop. 3 Nobody notices it.
func TestABusyLoopDelaysNoQuietLoop(t *testing.T) {
	process.NeedsQuiet(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	_, addr := StartAdmitting(t, Admission{}, 2, false)
	busy, quiet := dialHidden(t, addr), dialHidden(t, addr) // each new connection goes to the loop with the fewest
	deletes := 60_000
	if underRace {
		deletes = 3000 // they keep the loop busy for about as long
	}
	work := []byte(strings.Repeat("delete k noreply\r\n", deletes))
	checkDelays(t, func() time.Duration {
		busy.send(work)
		quiet.awaitReply(time.Millisecond)
		defer busy.roundTrip()
		return quiet.roundTrip()
	})
}

// An old event could name a descriptor that belongs to another connection by now.
func TestASleepAfterItsDeadlineRepeatsNoEvent(t *testing.T) {
	l, err := newLoop(start(t, time.Minute).Transport, 0)
	require.NoError(t, err)
	defer l.close()
	rawSignal(l.wakeup)
	require.Equal(t, 1, l.sleep())
	l.event(&l.events[0], nil)

	require.NoError(t, l.sleeper.file.SetReadDeadline(time.Now().Add(-time.Second)))
	l.sleeper.deadline = true
	require.Zero(t, l.sleep())
}
