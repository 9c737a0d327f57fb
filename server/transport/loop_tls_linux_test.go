package transport

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// secured returns both ends of a TLS connection in memory, after its handshake.
func secured(t *testing.T, config *tls.Config) (server, client *tlsConn) {
	a, b := net.Pipe()
	server, client = newTLSConn(a, config), &tlsConn{wire: wire{Conn: b}}
	client.Conn = tls.Client(&client.wire, config)
	done := make(chan error)
	go func() { done <- server.Handshake() }()
	require.NoError(t, client.Handshake())
	require.NoError(t, <-done)
	require.NoError(t, a.Close())
	server.wire.inMemory, client.wire.inMemory = true, true
	return server, client
}

// laterSession is a host whose session ends after each batch.
type laterSession struct{ Host }

func (h laterSession) Session() shard.Session { return h.Host.Session() + 1 }

func TestRecordsOfAnEndedSessionAreNotWritten(t *testing.T) {
	withAndWithoutRing(t, func(t *testing.T, ring bool) {
		transport, addr := StartAdmitting(t, Admission{}, 0, false)
		transport.host = laterSession{transport.host}
		l, conns, peers := manualConns(t, &realServer{transport, addr}, ring, 3)
		for i, c := range conns {
			var client *tlsConn
			c.tls, client = secured(t, bothSides(t))
			client.wire = wire{Conn: peers[i].nc, patience: time.Minute}
			_, err := client.Write([]byte("get k\r\n"))
			require.NoError(t, err)
		}
		l.serve(sent(conns[0]))
		l.serve(sent(conns[1:]...))
		for _, p := range peers {
			require.Empty(t, p.rest())
		}
	})
}
