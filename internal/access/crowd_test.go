package access

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

type connFrom struct {
	net.Conn
	host byte
}

func (c *connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, c.host)} }

func TestFullCrowdAdmitsAnotherAddress(t *testing.T) {
	c := Crowd{Max: 6, MaxPerAddress: 3}
	var conns []*connFrom
	for _, host := range []byte{100, 1, 1, 2, 2, 1} {
		conns = append(conns, &connFrom{host: host})
		require.Nil(t, c.Add(conns[len(conns)-1]))
	}
	extra := &connFrom{host: 1}
	require.Same(t, extra, c.Add(extra))
	c.Remove(extra)
	require.Same(t, conns[1], c.Add(&connFrom{host: 101}), "the oldest of the address with the most")
	c.Remove(conns[1])
	require.Same(t, conns[3], c.Add(&connFrom{host: 2}))
	c.Remove(conns[0])
	require.Nil(t, c.Add(&connFrom{host: 102}))
}
