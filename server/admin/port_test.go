package admin

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFullPortAdmitsAnotherAddress(t *testing.T) {
	l := &limitedListener{open: map[netip.Addr]int{}}
	from := func(host int) *countedConn { return &countedConn{from: netip.AddrFrom4([4]byte{10, 0, 0, byte(host)})} }
	require.Nil(t, l.add(from(100)))
	for i := range maxConns - 1 {
		require.Nil(t, l.add(from(i/maxConnsPerAddress)))
	}
	extra := from(0)
	require.Same(t, extra, l.add(extra))
	l.remove(extra)
	l.remove(extra)
	oldestOfFlood := l.conns[1]
	require.Same(t, oldestOfFlood, l.add(from(101)))
}
