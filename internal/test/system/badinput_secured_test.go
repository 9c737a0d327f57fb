package system

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// The classes of badinput_test.go with and without TLS, before and after a login.

// clientPort is the way to a process.
type clientPort struct {
	*process.Process
	tls   *tls.Config // nil without TLS
	login bool
}

func startClientPort(t *testing.T, secure, login bool, flags ...string) clientPort {
	p, o := clientPort{login: login}, process.Options{Flags: append(flags, "--ephemeral")}
	if secure {
		o.TLS = process.NewCA(t)
		p.tls = o.TLS.Config("")
		p.tls.ServerName = "127.0.0.1"
	}
	if login {
		o.Flags = append(o.Flags, "--auth-file", users(t, "ann:secret\n"))
	}
	p.Process = process.Start(t, o)
	return p
}

// anonymous connects without a login.
func (p clientPort) anonymous(t *testing.T) net.Conn {
	if p.tls == nil {
		return dial(t, p.Listen)
	}
	return tls.Client(dial(t, p.Listen), p.tls)
}

func (p clientPort) connect(t *testing.T) net.Conn {
	c := p.anonymous(t)
	if p.login {
		require.Equal(t, []string{"STORED"}, send(t, c, "set auth 0 0 10\r\nann secret\r\n", 1))
	}
	return c
}

func (p clientPort) awaitLog(t *testing.T, text string) {
	t.Helper()
	require.Eventually(t, func() bool { return strings.Contains(p.Log(), text) }, patience, 5*time.Millisecond, text)
}

// repliesTo sends a connection's last input, and returns what arrives until the server closes it.
func repliesTo(t *testing.T, c net.Conn, input string) string {
	t.Helper()
	_, _ = io.WriteString(c, input) // may fail where the server has closed
	_ = c.(interface{ CloseWrite() error }).CloseWrite()
	return untilClosed(t, c)
}

func untilClosed(t *testing.T, c net.Conn) string {
	t.Helper()
	defer c.Close()
	replies, err := io.ReadAll(c)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the connection stays open")
	return string(replies)
}

const (
	anError     = `^(CLIENT_|SERVER_)?ERROR`
	smuggledSet = "set k 0 0 1\r\nx\r\n"
)

// None of these may store the key k, or remove the key kept.
var badInputs = []struct{ class, input, replies string }{
	{"length of 2^31", "set k 0 0 2147483648\r\nx\r\n", anError},
	{"length of 2^32+1", "set k 0 0 4294967297\r\nx\r\n", anError},
	{"length of 2^64+1", "ms k 18446744073709551617\r\nx\r\n", anError},
	{"negative length", "append kept 0 0 -1\r\nx\r\n", anError},
	{"lengths in a binary header", "\x80\x0e\xff\xff\xff\x00\x00\x00\x00\x00\x00\x01" + strings.Repeat("\x00", 12) + smuggledSet, `^$`},
	{"value that ends in a bare LF", "set k 0 0 1\r\nx\nmn\r\n", `^CLIENT_ERROR bad data chunk`},
	{"large value without its end", "set k 0 0 600000\r\n" + strings.Repeat("v", 600_002), `^CLIENT_ERROR bad data chunk`},
	{"value that is cut off", "set k 0 0 600000\r\n" + strings.Repeat("v", 100_000), `^$`},
	{"line without an end", "delete " + strings.Repeat("k", 20_000), anError},
	{"many flags", "mg k" + strings.Repeat(" v", 900) + "\r\n", anError},
	{"NUL in a key", "delete kept\x00x\r\n", `^NOT_FOUND`},
	{"CR in a key", "get a\rflush_all\r\n", `^END`},
	{"key of 251 bytes", "get " + strings.Repeat("k", 251) + "\r\n", anError},
	{"HTTP", "POST / HTTP/1.1\r\nHost: cache\r\n\r\n" + smuggledSet, `^$`},
	{"HTTP with a command as its method", "gets / HTTP/1.1\r\nHost: cache\r\n\r\n" + smuggledSet, `^(END\r\n)?$`},
	{"pattern", "delete kep*\r\n", `^NOT_FOUND`},
	{"script", "eval return 0\r\n", `^ERROR`},
}

func TestBadInput_WithTLSAndLogin(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	for _, with := range []struct{ tls, login bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", with), func(t *testing.T) {
			p := startClientPort(t, with.tls, with.login, "--memory", "16GiB", "--max-item-size", "1GiB", "--handshake-timeout", "1m")
			other := p.connect(t)
			require.Equal(t, []string{"STORED"}, send(t, other, "set kept 0 0 300000\r\n"+strings.Repeat("v", 300_000)+"\r\n", 1))
			for _, bad := range badInputs {
				require.Regexp(t, bad.replies, repliesTo(t, p.connect(t), bad.input), bad.class)
				if with.login {
					require.Regexp(t, `^(CLIENT_ERROR .*\r\n)*$`, repliesTo(t, p.anonymous(t), bad.input), "%s, before the login", bad.class)
				}
				require.Equal(t, []string{"EN", "HD s300000"}, send(t, other, "mg k\r\nmg kept s\r\n", 2), bad.class)
			}
			if with.login {
				require.LessOrEqual(t, len(repliesTo(t, p.anonymous(t), strings.Repeat("get kept\r\n", 10_000))), 64<<10)
				p.awaitLog(t, "keeps sending requests without a login")
			}

			before := resident(t, p.Process)
			for range 10 {
				send(t, p.connect(t), "mn\r\nset k 0 0 1073741824\r\nabc", 1)
				send(t, p.connect(t), strings.Repeat("get kept\r\n", 1000), 1)
			}
			require.Equal(t, []string{"MN"}, send(t, other, "mn\r\n", 1))
			require.Less(t, resident(t, p.Process)-before, 64<<20*raceFactor(), "for 10 GiB of announced values and 3 GB of unread replies")
			requireNoUDP(t, p.PID())
			require.NotContains(t, p.Log(), "DATA RACE")
		})
	}
}

func requireNoUDP(t *testing.T, pid int) {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	require.NotEmpty(t, descriptors)
	v4, err := os.ReadFile("/proc/net/udp")
	require.NoError(t, err)
	v6, _ := os.ReadFile("/proc/net/udp6") // missing without IPv6
	for _, path := range descriptors {
		target, _ := os.Readlink(path) // it may be closed by now
		if inode, ok := strings.CutPrefix(target, "socket:["); ok {
			require.NotContains(t, string(v4)+string(v6), " "+strings.TrimSuffix(inode, "]")+" ")
		}
	}
}

func TestBadInput_Handshakes(t *testing.T) {
	t.Parallel()
	socket := process.SocketPath(t)
	p := startClientPort(t, true, false, "--unix-socket", socket, "--handshake-timeout", "1m")
	for name, input := range map[string]string{
		"record that is too long": "\x16\x03\x01\xff\xff" + smuggledSet,
		"hello of 16 MiB":         "\x16\x03\x01\x00\x04\x01\xff\xff\xff",
		"empty hello":             "\x16\x03\x01\x00\x04\x01\x00\x00\x00",
		"hello in single bytes":   "\x16\x03\x01\x00\x04\x01\x00\xff\xff" + strings.Repeat("\x16\x03\x01\x00\x01x", 12_000),
	} {
		c := dial(t, p.Listen)
		send(t, c, input, 0)
		require.Regexp(t, `^(\x15|$)`, untilClosed(t, c), "%s: an alert or nothing", name)
	}
	require.Equal(t, "CLIENT_ERROR TLS required on this port; switch it on in the client\r\n", repliesTo(t, dial(t, p.Listen), smuggledSet))
	p.awaitLog(t, "the client does not speak TLS")
	require.Equal(t, 1, strings.Count(p.Log(), "the TLS handshake failed"), "one line a minute")

	local, err := net.Dial("unix", socket)
	require.NoError(t, err)
	require.Equal(t, "EN\r\n", repliesTo(t, local, "mg k\r\n"), "a Unix socket has no TLS")

	plain := startClientPort(t, false, false)
	require.Error(t, tls.Client(dial(t, plain.Listen), p.tls).Handshake())
	plain.awaitLog(t, "the client speaks TLS, and this port does not")
}

func TestBadInput_SlowHandshakesOfOneAddress(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	p := startClientPort(t, true, false, "--max-connections-per-address", "5", "--handshake-timeout", "2s")
	var slow []net.Conn
	for range 20 {
		slow = append(slow, dial(t, p.Listen))
	}
	p.awaitLog(t, "--max-connections-per-address")
	neighbour, err := tls.DialWithDialer(&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}, Timeout: patience}, "tcp", p.Listen, p.tls)
	require.NoError(t, err)
	require.Equal(t, "MN\r\n", repliesTo(t, neighbour, "mn\r\n"))

	// A byte now and then does not extend the time.
	send(t, slow[0], "\x16\x03\x01\x3f\xff", 0)
	require.Eventually(t, func() bool {
		_, err := slow[0].Write([]byte{0})
		return err != nil
	}, patience/2, 50*time.Millisecond)
	for _, c := range slow {
		require.Regexp(t, `^(ERROR Too many open connections from this address\r\n)?$`, untilClosed(t, c))
	}
	p.awaitLog(t, "did not complete its TLS handshake within --handshake-timeout")
	require.Equal(t, "MN\r\n", repliesTo(t, p.connect(t), "mn\r\n"))
}

// Probes of load balancers leave no line in the log. Connections that are reset in the handshake or the login leave no trace
// in the count of their address.
func TestBadInput_ProbesAndResets(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	const perAddress = 4
	p := clientPort{login: true}
	ca, health := process.NewCA(t), process.ReserveAddr(t)
	p.tls = ca.Config("")
	p.tls.ServerName = "127.0.0.1"
	p.Process = process.Start(t, process.Options{TLS: ca, Flags: []string{
		"--health", health, "--auth-file", users(t, "ann:secret\n"), "--max-connections-per-address", fmt.Sprint(perAddress), "--handshake-timeout", "1m",
	}})
	for _, addr := range []string{p.Listen, p.Admin, p.Peers, health} {
		require.Empty(t, repliesTo(t, dial(t, addr), ""))
	}
	observer := p.connect(t)
	require.NotRegexp(t, "rejected|connection closed|handshake", p.Log())

	stats := bufio.NewScanner(observer)
	onlyTheObserver := func() (only bool) {
		_, _ = io.WriteString(observer, "stats\r\n") // if it fails, there is no reply
		for stats.Scan() && stats.Text() != "END" {
			only = only || stats.Text() == "STAT curr_connections 1"
		}
		return only
	}
	for range perAddress {
		for _, login := range []string{"", "set auth 0 0 10\r\nann", "set auth 0 0 9\r\nann wrong\r\n"} {
			require.Eventually(t, onlyTheObserver, patience, time.Millisecond)
			c := dial(t, p.Listen)
			if login == "" {
				send(t, c, string(clientHello(t, p.tls)), 0)
				_, err := c.Read(make([]byte, 1))
				require.NoError(t, err)
			} else {
				send(t, tls.Client(c, p.tls), login, 0)
			}
			require.NoError(t, c.(socket).SetLinger(0))
			require.NoError(t, c.Close())
		}
	}
	require.Eventually(t, onlyTheObserver, patience, time.Millisecond)
	for range perAddress - 1 {
		p.connect(t)
	}
}
