package transport

import (
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// acceptor accepts connections as bare descriptors and distributes them to the loops. The first
// loop watches the listener and calls accept.
type acceptor struct {
	t     *Transport
	addr  net.Addr // of the listener
	loops []*loop

	mu     sync.Mutex // guards fd and paused
	fd     int        // a duplicate of the listener's; -1 when it is closed
	paused bool       // the listener is not watched at the moment
}

// acceptTurn is the number of connections that are accepted before other events are handled.
const acceptTurn = 64

func newAcceptor(t *Transport, ln net.Listener) (*acceptor, error) {
	fd, err := duplicate(ln) // the listener may be closed while a loop uses it
	return &acceptor{t: t, addr: ln.Addr(), fd: fd}, err
}

// duplicate returns another descriptor for the socket of a listener or a connection.
func duplicate(socket io.Closer) (fd int, err error) {
	sc, ok := socket.(syscall.Conn)
	if !ok {
		return -1, fmt.Errorf("event loops need a socket, not %T", socket)
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return -1, err
	}
	if closed := raw.Control(func(old uintptr) { fd, err = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) }); closed != nil {
		return -1, closed
	}
	return fd, os.NewSyscallError("fcntl", err)
}

// watch adds the listener to the events of the first loop.
func (a *acceptor) watch() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.paused = false
	if a.fd < 0 {
		return
	}
	err := unix.EpollCtl(a.loops[0].epoll, unix.EPOLL_CTL_ADD, a.fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(a.fd)})
	if err != nil {
		a.pause(os.NewSyscallError("epoll_ctl", err))
	}
}

// pause stops accepting for a moment. Open connections continue, and new ones wait.
func (a *acceptor) pause(err error) {
	a.t.acceptFailed(err)
	_ = unix.EpollCtl(a.loops[0].epoll, unix.EPOLL_CTL_DEL, a.fd, nil) // it may not be watched
	a.paused = true
	time.AfterFunc(acceptPause, a.watch)
}

// close ends accepting. The loops must still exist.
func (a *acceptor) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.fd >= 0 {
		_ = unix.Close(a.fd)
		a.fd = -1
	}
}

// accept accepts the connections that wait, if there are any. The first loop calls it.
func (a *acceptor) accept() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for range acceptTurn {
		if a.fd < 0 || a.paused {
			return
		}
		fd, sa, err := unix.Accept4(a.fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch err {
		case nil:
			a.serve(fd, addrOf(sa))
		case unix.EINTR, unix.ECONNABORTED:
		case unix.EAGAIN:
			return
		default:
			a.pause(os.NewSyscallError("accept", err))
		}
	}
}

// serve gives a connection to the loop with the fewest, or rejects it.
func (a *acceptor) serve(fd int, addr net.Addr) {
	tune(fd, addr)
	l := leastBusy(a.loops)
	c := newLoopConn(l, fd, addr, a.addr)
	if why, ok := a.t.admit(c); !ok {
		if why != "" {
			_, _ = rawWrite(fd, []byte(why)) // if the socket takes it without blocking
		}
		_ = unix.Close(fd)
		return
	}
	l.open.Add(1)
	c.handler.Opened()
	l.post(c)
}

// leastBusy returns the loop with the fewest connections.
func leastBusy(loops []*loop) *loop {
	l := loops[0]
	for _, other := range loops[1:] {
		if other.open.Load() < l.open.Load() {
			l = other
		}
	}
	return l
}

func addrOf(sa unix.Sockaddr) net.Addr {
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		return &net.TCPAddr{IP: sa.Addr[:], Port: sa.Port}
	case *unix.SockaddrInet6:
		return &net.TCPAddr{IP: sa.Addr[:], Port: sa.Port}
	}
	return &net.UnixAddr{Net: "unix", Name: "@"} // Go's name for a peer without a name
}

// tune sets the options that Go sets on a connection: no delay of small replies, and
// probes of clients that send nothing. An error costs the option, not the connection.
func tune(fd int, addr net.Addr) {
	if _, tcp := addr.(*net.TCPAddr); !tcp {
		return
	}
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 15)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 15)
}
