package transport

import (
	"errors"
	"net"
	"os"

	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/server/reply"
)

// detach gives a connection its own goroutine, because it is a stream from now on: its handler
// writes at any time.
func (c *loopConn) detach() {
	nc, err := c.netConn()
	if err != nil {
		c.failed(err)
		c.end()
		return
	}
	s := &goroutineConn{nc: nc}
	s.connState = connState{t: c.t, handler: c.handler, addr: c.addr, reason: c.reason, tls: c.tls}
	s.queue = reply.NewConnWriter(nc, c.t.StallTimeout, &c.t.Counters.BytesWritten, c.t.MaxHeld, c.t.Budget)
	s.queue.Resume(c.unsent[c.sent:]) // with TLS these are records, and the queue writes nothing else
	if c.tls != nil {
		c.tls.wire = wire{Conn: nc}
		s.nc, s.wire = c.tls, &c.tls.wire
	}
	c.t.Budget.Add(-cap(c.unsent))
	c.t.replace(c, s)
	if c.killed.Load() {
		s.kill() // c was killed during the change, and is not used any more
	}
	c.closed = true
	c.expire(0)
	c.dropInput()
	c.leave()
	go func() {
		defer s.end(nil)
		if err := s.queue.Flush(nil); err != nil {
			s.failed(err)
			return
		}
		s.runStream()
	}()
}

// netConn removes the socket from epoll and returns it as a net.Conn.
func (c *loopConn) netConn() (net.Conn, error) {
	if err := unix.EpollCtl(c.loop.epoll, unix.EPOLL_CTL_DEL, c.fd, nil); err != nil {
		return nil, os.NewSyscallError("epoll_ctl", err)
	}
	dup, err := unix.FcntlInt(uintptr(c.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("fcntl", err)
	}
	f := os.NewFile(uintptr(dup), "client")
	nc, err := net.FileConn(f) // duplicates the descriptor
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	_ = unix.Close(c.fd)
	return nc, nil
}
