package transport

import (
	"net"
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABoundPortRefusesUntilItListens(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "localhost"} {
		listeners, err := Bind([]string{net.JoinHostPort(host, "0")}, "", 0)
		require.NoError(t, err)
		defer closeAll(listeners)
		addr := net.JoinHostPort(host, strconv.Itoa(listeners[0].Addr().(*net.TCPAddr).Port))
		_, err = net.Dial("tcp4", addr)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)

		require.NoError(t, (&Transport{listeners: listeners}).Listen())
		client, err := net.Dial("tcp4", addr)
		require.NoError(t, err)
		defer client.Close()
		accepted, err := listeners[0].Accept()
		require.NoError(t, err)
		require.NoError(t, accepted.Close())

		_, err = Bind([]string{addr}, "", 0)
		require.ErrorIs(t, err, syscall.EADDRINUSE)
	}
}

// No port listens here, so the wildcard addresses open nothing.
func TestBindTakesTheAddressesOfListen(t *testing.T) {
	for address, want := range map[string]string{"0.0.0.0:0": "0.0.0.0", "[::]:0": "::", ":0": "::", "[::1]:0": "::1"} {
		listeners, err := Bind([]string{address}, "", 0)
		if want != "0.0.0.0" && !hasIPv6() {
			closeAll(listeners)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, want, listeners[0].Addr().(*net.TCPAddr).IP.String())
		closeAll(listeners)
		require.NoError(t, (&Transport{listeners: listeners}).Listen(), "a stop may come first")
	}
}

func hasIPv6() bool {
	ln, err := net.Listen("tcp6", "[::1]:0")
	return err == nil && ln.Close() == nil
}
