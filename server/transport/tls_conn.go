package transport

import (
	"crypto/tls"
	"net"
	"os"
	"time"

	"github.com/leasecache/leasecache/server/reply"
)

// tlsConn is a TLS connection whose wire is replaced when the connection changes its transport.
type tlsConn struct {
	*tls.Conn
	wire wire
}

func newTLSConn(nc net.Conn, config *tls.Config) *tlsConn {
	c := &tlsConn{wire: wire{Conn: nc}}
	c.Conn = tls.Server(&c.wire, config)
	return c
}

// Close closes the socket without TLS's closing alert, so that it never blocks.
func (c *tlsConn) Close() error { return c.wire.Close() }

// wire carries the bytes of a connection that began with a handshake: through a socket, or through
// memory if an event loop reads and writes the socket.
type wire struct {
	net.Conn // closed if inMemory
	inMemory bool
	in       []byte // is read before the socket
	out      []byte // what was written in memory

	// patience replaces the deadline of writes, unless it is 0: see reply.Send. The wait for a slow
	// client has to be below TLS, which cannot continue after a write that timed out.
	patience time.Duration
}

// errDrained is the end of a wire's input in memory. After a timeout, TLS keeps the beginning of a record,
// and continues with the next read.
var errDrained = os.ErrDeadlineExceeded

func (w *wire) Read(b []byte) (int, error) {
	if len(w.in) > 0 {
		n := copy(b, w.in)
		w.in = w.in[n:]
		return n, nil
	}
	w.in = nil
	if w.inMemory {
		return 0, errDrained
	}
	return w.Conn.Read(b)
}

func (w *wire) Write(b []byte) (int, error) {
	switch {
	case w.inMemory:
		w.out = append(w.out, b...)
		return len(b), nil
	case w.patience > 0:
		return reply.Send(w.Conn, b, w.patience)
	}
	return w.Conn.Write(b)
}
