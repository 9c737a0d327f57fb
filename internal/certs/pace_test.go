package certs

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

type connFrom struct {
	net.Conn
	host byte
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, c.host)} }

func TestFloodOfHandshakesIsPacedAndAdmitsOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, began := newPace(), time.Now()
		require.NoError(t, p.await(connFrom{host: 1}))
		var flood sync.WaitGroup
		var admitted atomic.Int64
		for range 2 * maxWaiting {
			flood.Go(func() {
				if p.await(connFrom{host: 1}) == nil {
					admitted.Add(1)
				}
			})
		}
		synctest.Wait()
		require.NoError(t, p.await(connFrom{host: 2}))
		require.Equal(t, handshakeEvery, time.Since(began))
		flood.Wait()
		require.EqualValues(t, maxWaiting-1, admitted.Load(), "one has made room for the other address")
		require.Equal(t, maxWaiting*handshakeEvery, time.Since(began))
	})
}

// pipes is a listener with connections in memory.
type pipes struct {
	net.Listener
	next net.Conn
}

func (l *pipes) Accept() (net.Conn, error) { return l.next, nil }

func TestClusterAndHTTPPortsHaveAPace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n, ln := node(t, authority(t)), new(pipes)
		https := Listener(ln, n.Store.Server(tls.NoClientCert), false)
		config := n.Store.current.Load().client()
		config.ServerName = "localhost"
		for port, accept := range map[string]func(net.Conn) error{
			"cluster": func(nc net.Conn) error { _, err := n.Accept(nc); return err },
			"HTTP":    func(nc net.Conn) error { ln.next = nc; return must(https.Accept()).(*tls.Conn).Handshake() },
		} {
			began := time.Now()
			for range 3 {
				client, server := net.Pipe()
				go func() { _ = tls.Client(client, config).Handshake() }() // accept reports a failure
				require.NoError(t, accept(server), port)
			}
			require.Equal(t, 2*handshakeEvery, time.Since(began), port)
		}
	})
}
