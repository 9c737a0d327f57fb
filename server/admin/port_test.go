package admin

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

type fakeConn struct {
	net.Conn
	from   net.IP
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.from} }
func (c *fakeConn) Close() error         { c.closed = true; return nil }

// oneConn is a listener that is closed after each connection.
type oneConn struct {
	net.Listener
	next net.Conn
}

func (l *oneConn) Accept() (nc net.Conn, err error) {
	if nc, l.next = l.next, nil; nc == nil {
		err = net.ErrClosed
	}
	return nc, err
}

func TestFullPortAdmitsAnotherAddress(t *testing.T) {
	var ln oneConn
	l := limited(&ln)
	connect := func(network, host int) (raw *fakeConn, accepted net.Conn) {
		raw = &fakeConn{from: net.IPv4(byte(network), 0, 0, byte(host))}
		ln.next = raw
		accepted, err := l.Accept()
		require.Equal(t, raw.closed, err != nil)
		return raw, accepted
	}
	quiet, _ := connect(10, 100)
	oldestOfFlood, _ := connect(10, 0)
	_, second := connect(10, 0)
	for i := 2; i < maxConns-1; i++ {
		connect(10, i/maxConnsPerAddress)
	}
	extra, _ := connect(10, 0)
	require.True(t, extra.closed)
	require.NoError(t, second.Close())
	extra, _ = connect(10, 0)
	local, _ := connect(127, 1)
	require.False(t, extra.closed || local.closed || oldestOfFlood.closed)

	another, _ := connect(10, 101)
	require.True(t, oldestOfFlood.closed)
	require.False(t, another.closed || quiet.closed)
}
