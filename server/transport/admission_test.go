package transport

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// StartAdmitting starts a server of package server with so many event loops. If login is set, it has the
// user "ann" with the password "secret".
var StartAdmitting func(t testing.TB, a Admission, loops int, login bool) (*Transport, net.Addr)

// bothSides returns a configuration for a server and its clients.
func bothSides(t testing.TB) *tls.Config {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	cert := &x509.Certificate{DNSNames: []string{"node"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, public, private)
	require.NoError(t, err)
	cert, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	return &tls.Config{ServerName: "node", RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
}

func onBothTransports(t *testing.T, a Admission, login bool, test func(*testing.T, *realServer)) {
	for loops, name := range []string{"goroutines", "loops"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			transport, addr := StartAdmitting(t, a, loops, login)
			s := &realServer{transport, addr}
			test(t, s)
			requireBudgetReturned(t, s)
			require.Empty(t, s.origins)
			require.Eventually(t, func() bool { return len(s.computing) == 0 }, time.Minute, time.Millisecond)
		})
	}
}

// corked keeps what is written until the next read, so that it arrives together.
type corked struct {
	net.Conn
	kept []byte
}

func (c *corked) Write(b []byte) (int, error) {
	c.kept = append(c.kept, b...)
	return len(b), nil
}

func (c *corked) SetWriteDeadline(time.Time) error { return nil }

func (c *corked) Read(b []byte) (int, error) {
	if kept := c.kept; len(kept) > 0 {
		c.kept = nil
		if _, err := c.Conn.Write(kept); err != nil {
			return 0, err
		}
	}
	return c.Conn.Read(b)
}

func dialTLS(t *testing.T, s *realServer) *client {
	nc := tls.Client(&corked{Conn: dial(t, s).nc}, s.TLS)
	return &client{t: t, nc: nc, r: bufio.NewReader(nc)}
}

// rest returns what the server sends until it closes the connection.
func (c *client) rest() string {
	c.t.Helper()
	require.NoError(c.t, c.nc.SetReadDeadline(time.Now().Add(time.Minute)))
	text, err := io.ReadAll(c.r)
	require.NotErrorIs(c.t, err, os.ErrDeadlineExceeded)
	return string(text)
}

func requireCount(t *testing.T, want uint64, counter *atomic.Uint64) {
	t.Helper()
	require.Eventually(t, func() bool { return counter.Load() == want }, time.Minute, time.Millisecond)
}

func TestTLSCarriesAllKindsOfReplies(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t)}, false, func(t *testing.T, s *realServer) {
		watcher, holder, reader := dialTLS(t, s), dialTLS(t, s), dialTLS(t, s)
		watcher.send("watch mutations\n")
		watcher.expect("OK")
		big := strings.Repeat("0123456789", 90_000)
		holder.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(big), big) + strings.Repeat("mg big v\n", 10))
		holder.expect("STORED")
		for range 10 {
			holder.expect("VA 900000", big)
		}
		require.Contains(t, watcher.line(), "key=big")

		token := holder.lease("late")
		reader.send("mn\nlg late v w60000\n")
		reader.expect("MN")
		holder.send("ls late 2 L" + token + "\nhi\n")
		holder.expect("HD")
		reader.expect("VA 2", "hi")
		requireCount(t, 3, &s.Counters.Handshakes)
	})
}

func TestRequestsBeforeTheClosingAlertAreExecuted(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t)}, false, func(t *testing.T, s *realServer) {
		c := dialTLS(t, s)
		c.send("delete k\n")
		require.NoError(t, c.nc.(*tls.Conn).CloseWrite())
		require.Equal(t, "NOT_FOUND\r\n", c.rest())
	})
}

func TestDamagedRecordEndsTheConnection(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t)}, false, func(t *testing.T, s *realServer) {
		c := dialTLS(t, s)
		c.send("mn\n")
		c.expect("MN")
		c.send("mn\n")
		c.nc.(*tls.Conn).NetConn().(*corked).kept[7] ^= 1
		_, err := c.r.ReadByte()
		require.ErrorContains(t, err, "bad record MAC")
	})
}

func TestPlaintextOnAPortWithTLS(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t)}, false, func(t *testing.T, s *realServer) {
		c := dial(t, s)
		c.send(strings.Repeat("get k\n", 2000))
		require.Equal(t, needsTLS, c.rest())
		requireCount(t, 1, &s.Counters.PlaintextRejected)
	})
}

func TestTLSOnAPortWithout(t *testing.T) {
	onBothTransports(t, Admission{}, false, func(t *testing.T, s *realServer) {
		require.ErrorAs(t, tls.Client(dial(t, s).nc, bothSides(t)).Handshake(), new(tls.RecordHeaderError))
		requireCount(t, 1, &s.Counters.HandshakeFailures)
	})
}

func TestBothKindsOnOnePort(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t), Plaintext: true}, false, func(t *testing.T, s *realServer) {
		plain, secure := dial(t, s), dialTLS(t, s)
		value := strings.Repeat("v", 5000)
		plain.send("set k 0 0 5000\n" + value + "\n")
		plain.expect("STORED")
		secure.send("mg k v\n")
		secure.expect("VA 5000", value)
	})
}

func TestSilentPlaintextClientOutlastsTheHandshakeTimeout(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t), Plaintext: true, HandshakeTimeout: time.Millisecond}, false, func(t *testing.T, s *realServer) {
		c := dial(t, s)
		requireCount(t, 1, &s.Counters.PlaintextAccepted)
		c.send("mn\n")
		c.expect("MN")
	})
}

func TestSlowHandshakesHoldNoTurn(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t)}, false, func(t *testing.T, s *realServer) {
		for range handshakeTurns() + 1 {
			dial(t, s).send("\x16\x03\x01")
			require.NoError(t, dialTLS(t, s).nc.(*tls.Conn).Handshake()) // its last message is not sent
		}
		c := dialTLS(t, s)
		c.send("mn\n")
		c.expect("MN")
		require.Len(t, s.Conns(), 1)
	})
}

func TestHandshakeWaitsForATurn(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t), HandshakeTimeout: 100 * time.Millisecond}, false, func(t *testing.T, s *realServer) {
		for range handshakeTurns() {
			s.computing <- struct{}{}
			defer func() { <-s.computing }()
		}
		require.Error(t, dialTLS(t, s).nc.(*tls.Conn).Handshake())
		requireCount(t, 1, &s.Counters.HandshakeTimeouts)
	})
}

func TestHandshakeTimeoutCoversTheLogin(t *testing.T) {
	onBothTransports(t, Admission{TLS: bothSides(t), Plaintext: true, HandshakeTimeout: 2 * time.Second}, true, func(t *testing.T, s *realServer) {
		user := dialTLS(t, s)
		user.send("set auth 0 0 10\nann secret\n")
		user.expect("STORED")
		silent, slow, anonymous := dial(t, s), dial(t, s), dialTLS(t, s)
		slow.send("\x16\x03\x01")
		anonymous.send("get key\n")
		require.Equal(t, "CLIENT_ERROR unauthenticated\r\n", anonymous.rest())
		require.Empty(t, silent.rest()+slow.rest())
		requireCount(t, 3, &s.Counters.HandshakeTimeouts)
		user.send("mn\n")
		user.expect("MN")
	})
}

func TestRepliesBeforeTheLoginAreLimited(t *testing.T) {
	onBothTransports(t, Admission{}, true, func(t *testing.T, s *realServer) {
		c := dial(t, s)
		c.send(strings.Repeat("get key\n", 3000))
		require.LessOrEqual(t, len(c.rest()), maxBeforeLogin)
		requireCount(t, 1, &s.Counters.LoginOverflows)
	})
}

func TestConnectionsPerAddress(t *testing.T) {
	for _, config := range []*tls.Config{nil, bothSides(t)} {
		onBothTransports(t, Admission{TLS: config, Plaintext: true, MaxPerAddress: 2}, false, func(t *testing.T, s *realServer) {
			first, _ := dial(t, s), dial(t, s)
			require.Equal(t, tooManyFromAddress, dial(t, s).rest())
			requireCount(t, 1, &s.Counters.RejectedByAddress)
			first.send("quit\n")
			require.Eventually(t, func() bool { return s.Open() == 1 }, time.Minute, time.Millisecond)
			next := dial(t, s)
			next.send("mn\n")
			next.expect("MN")
		})
	}
}

func TestAFullNodeLogsOnce(t *testing.T) {
	running, _ := StartAdmitting(t, Admission{}, 0, false)
	var log strings.Builder
	full, err := New(t.Context(), running.host, nil, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	c := new(goroutineConn)
	c.t = full
	for range 3 {
		rejection, _ := full.admit(c)
		require.Equal(t, tooMany, rejection)
	}
	require.Equal(t, 1, strings.Count(log.String(), "has reached --max-connections"))
}

func TestOrigin(t *testing.T) {
	a := Admission{MaxPerAddress: 1}
	for addr, want := range map[string]string{
		"192.0.2.1:1": "192.0.2.1", "[::ffff:192.0.2.1]:2": "192.0.2.1", "[2001:db8:1:2:3:4:5:6]:1": "2001:db8:1:2::", "[fe80::1%eth0]:1": "fe80::",
	} {
		from, _ := a.origin(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr)))
		require.Equal(t, want, from.String())
	}
	_, limited := a.origin(&net.UnixAddr{})
	require.False(t, limited)
}
