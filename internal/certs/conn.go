package certs

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
)

// handshakeRecord is the first byte from a TLS client. No other protocol of a node begins with it.
const handshakeRecord = 0x16

// sniff waits for the first byte of a connection. The returned one still has that byte.
func sniff(nc net.Conn) (_ net.Conn, isTLS bool, err error) {
	first := make([]byte, 1)
	_, err = io.ReadFull(nc, first)
	return &sniffedConn{nc, first}, first[0] == handshakeRecord, err
}

type sniffedConn struct {
	net.Conn
	unread []byte
}

func (c *sniffedConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// Conn is a TLS connection whose Close never blocks. That of tls.Conn sends an alert first, which
// takes five seconds if the other side hangs. Protocols whose messages have lengths need no alert.
type Conn struct{ *tls.Conn }

func (c Conn) Close() error { return c.NetConn().Close() }

// IsPlaintext reports whether a handshake failed because the other side replied without TLS.
func IsPlaintext(err error) bool { return errors.As(err, new(tls.RecordHeaderError)) }

// IsRejection reports whether the other side ended the connection with an alert. In TLS 1.3 a client
// learns only in its first read that its certificate was rejected.
func IsRejection(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}
