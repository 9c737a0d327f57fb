package conn

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func socketPair(t *testing.T) (near, far *net.TCPConn) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer ln.Close()
	near, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	require.NoError(t, err)
	far, err = ln.AcceptTCP()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

func TestDirectSocketWritesMoreThanItsBuffer(t *testing.T) {
	near, far := socketPair(t)
	require.NoError(t, near.SetWriteBuffer(64<<10))
	sent := make([]byte, 1<<20)
	rand.Read(sent)
	go func() {
		defer near.Close()
		if n, err := direct(near).Write(sent); err != nil || n != len(sent) {
			t.Error(n, err)
		}
	}()
	got, err := io.ReadAll(direct(far))
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got))
}

func TestErrorsOfDirectSocket(t *testing.T) {
	near, far := socketPair(t)
	s, buf := direct(near), make([]byte, 1)
	require.NoError(t, near.SetReadDeadline(time.Now().Add(time.Millisecond)))
	_, err := s.Read(buf)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)

	require.NoError(t, near.SetReadDeadline(time.Time{}))
	require.NoError(t, far.SetLinger(0)) // Close resets the connection
	require.NoError(t, far.Close())
	_, err = s.Read(buf)
	require.ErrorAs(t, err, new(*net.OpError))
	_, err = s.Write(buf)
	require.ErrorAs(t, err, new(*net.OpError))

	require.NoError(t, near.Close())
	_, err = s.Read(buf)
	require.ErrorIs(t, err, net.ErrClosed)
}
