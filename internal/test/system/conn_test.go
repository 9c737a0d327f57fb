package system

import (
	"bufio"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// dial opens a patientConn, so that a test fails instead of hanging.
func dial(t testing.TB, addr string) net.Conn {
	t.Helper()
	c, err := net.DialTimeout("tcp", addr, patience)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return patientConn{c.(socket)}
}

// socket is a *net.TCPConn without the methods by which io.Copy would bypass Read and Write.
type socket interface {
	net.Conn
	CloseWrite() error
	SetLinger(seconds int) error
	SetReadBuffer(bytes int) error
}

// patientConn fails if a read or a write makes no progress within patience. The whole connection has no deadline: on a
// busy machine a long test uses it for longer. It overrides deadlines that a test sets.
type patientConn struct{ socket }

func (c patientConn) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(patience)) // if it fails, so does the read
	return c.socket.Read(p)
}

func (c patientConn) Write(p []byte) (written int, err error) {
	for piece := range slices.Chunk(p, 1<<20) {
		_ = c.SetWriteDeadline(time.Now().Add(patience)) // if it fails, so does the write
		n, err := c.socket.Write(piece)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// send sends requests and returns that many reply lines.
func send(t testing.TB, c net.Conn, request string, replies int) []string {
	t.Helper()
	_, err := io.WriteString(c, request)
	require.NoError(t, err)
	r := bufio.NewReader(c)
	var out []string
	for range replies {
		line, err := r.ReadString('\n')
		require.NoError(t, err, "so far: %q", out)
		out = append(out, strings.TrimRight(line, "\r\n"))
	}
	return out
}
