package transport

import (
	"errors"
	"io"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/buffers"
	"github.com/leasecache/leasecache/server/reply"
)

// A loop reads and writes the sockets of TLS connections like all others, in groups. Package tls only
// converts in memory: records to requests after a read, and replies to records before a write. With a
// goroutine for each connection, the loss of the groups would cost more than the encryption.
//
// INVARIANT: records are written in the order in which they were made, or the connection is closed.
// INVARIANT: no complete record stays in package tls, where epoll would not report it.

// adopt gives a connection to a loop after its handshake. secure is nil for a client without TLS.
func (ls *loops) adopt(h *handshake, secure *tlsConn) error {
	fd, err := duplicate(h.Conn)
	if err != nil {
		return err
	}
	_ = h.Close() // the duplicate keeps the socket open
	l := leastBusy(ls.all)
	c := newLoopConn(l, fd, h.addr, h.LocalAddr())
	c.early = h.ahead
	if secure != nil {
		secure.wire = wire{Conn: h.Conn, inMemory: true}
	}
	l.open.Add(1)
	h.become(c, secure)
	l.post(c)
	return nil
}

// feedEarly executes the requests that were read together with the handshake.
func (c *loopConn) feedEarly() {
	a := arrival{c: c, data: c.early, buf: c.early}
	c.early, c.backlog.read = nil, int64(len(a.data))
	c.t.Counters.BytesRead.Add(uint64(len(a.data)))
	if c.tls != nil {
		c.decrypt(&a)
	}
	if len(a.data) > 0 {
		c.feed(a.data, a.buf)
	}
}

// decrypt replaces the records that have arrived with their content.
func (c *loopConn) decrypt(a *arrival) {
	plain, err := c.tls.open(c.loop.opened[:0], a.data[a.have:])
	c.loop.opened, a.data = plain, nil
	c.sendControl()
	if c.closed {
		return
	}
	switch {
	case len(plain) > 0:
		if err != nil {
			// The requests are executed first. Then epoll reports the end of the input.
			_ = unix.Shutdown(c.fd, unix.SHUT_RD)
		}
		c.placePlain(a, plain)
	case errors.Is(err, io.EOF):
		c.end()
	case err != nil:
		c.broken(err)
	}
}

// placePlain puts decrypted bytes in the place of their records. They may need more room than those,
// if the first record began in an earlier read.
func (c *loopConn) placePlain(a *arrival, plain []byte) {
	size := a.have + len(plain)
	if size > len(a.buf) {
		if size > len(c.in) {
			size = buffers.Size(max(size, reply.FirstBuffer))
			c.recount(size)
			c.in = resized(c.in, a.have, size)
			c.rest = c.in[:a.have]
		}
		a.buf = c.in
	}
	a.data = append(a.buf[:a.have], plain...)
}

// sendControl writes the records that TLS made by itself: alerts, and answers to a change of keys.
func (c *loopConn) sendControl() {
	if records := c.tls.wire.out; len(records) > 0 {
		c.tls.wire.out = nil
		c.write(records, true)
		c.watch()
	}
}

// sendClosingAlert lets the client know that no reply was cut off, if the socket takes it.
func (c *loopConn) sendClosingAlert() {
	if c.tls.CloseWrite() == nil {
		_, _ = rawWrite(c.fd, c.tls.wire.out)
	}
}

// encrypt returns replies as records. They are valid until the loop's next call, unless they are too
// large to be reused. After an error the connection is closed.
func (c *loopConn) encrypt(replies []byte) []byte {
	w := &c.tls.wire
	w.out = slices.Grow(c.loop.sealed[:0], sealedSize(len(replies)))
	_, err := c.tls.Write(replies)
	records := w.out
	w.out = nil
	if reused(records) {
		c.loop.sealed = records
	}
	if err != nil {
		c.broken(err)
	}
	return records
}

// sealedSize is enough room for n bytes as records, which add 22 bytes to between 1 and 16 KiB.
func sealedSize(n int) int { return n + n/512 + 512 }

// open appends the content of all complete records to plain.
func (c *tlsConn) open(plain, records []byte) ([]byte, error) {
	c.wire.in = records
	for {
		plain = slices.Grow(plain, reply.FirstBuffer)
		n, err := c.Read(plain[len(plain):cap(plain)])
		plain = plain[:len(plain)+n]
		if err == errDrained {
			return plain, nil
		}
		if err != nil {
			c.wire.in = nil
			return plain, err
		}
	}
}
