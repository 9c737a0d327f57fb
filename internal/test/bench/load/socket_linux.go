package load

import (
	"errors"
	"fmt"
	"net/netip"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// dial returns a connected, non-blocking socket. receive limits its receive buffer; 0 leaves it to
// the system. A [net.Dialer] would give the thread away while a generator measures.
func dial(addr string, receive int) (int, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return -1, err
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, fmt.Errorf("socket: %w", err)
	}
	if receive > 0 {
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receive)
	}
	// Without a limit, connecting to a full queue takes minutes to fail.
	err = errors.Join(err, unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &unix.Timeval{Sec: int64(silence / time.Second)}))
	connected := unix.EINTR
	for connected == unix.EINTR {
		connected, _ = unix.Connect(fd, &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}).(syscall.Errno)
	}
	if connected != 0 && connected != unix.EISCONN {
		err = errors.Join(err, connected)
	}
	err = errors.Join(err, unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), unix.SetNonblock(fd, true))
	if err != nil {
		_ = unix.Close(fd) // the first error counts
		return -1, fmt.Errorf("connect to %s: %w", addr, err)
	}
	return fd, nil
}

// hangUp closes with a reset: thousands of connections a minute would leave as many ports waiting.
func hangUp(fd int) {
	_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	_ = unix.Close(fd) // nothing is left to send
}

// transfer reads or writes without Go's scheduler: the call never blocks, and no other goroutine
// waits for the processor.
func transfer(call uintptr, fd int, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		if errno == 0 {
			return int(n), 0
		}
		if errno != unix.EINTR {
			return 0, errno
		}
	}
}

// transfers does the reads and writes of many connections. A [uring.Ring] does them in one system call.
type transfers interface {
	Receive(fd int, b []byte)
	Send(fd int, b []byte)
	Do() error
	Result(i int) (n int, errno syscall.Errno) // of operation i before the latest Do
	Close()
}

// single makes a system call for each transfer, where the kernel has no io_uring or forbids it.
type single struct{ next, done []outcome }

type outcome struct {
	n     int
	errno syscall.Errno
}

func (s *single) Receive(fd int, b []byte) { s.do(unix.SYS_READ, fd, b) }
func (s *single) Send(fd int, b []byte)    { s.do(unix.SYS_WRITE, fd, b) }
func (s *single) Close()                   {}

func (s *single) do(call uintptr, fd int, b []byte) {
	n, errno := transfer(call, fd, b)
	s.next = append(s.next, outcome{n, errno})
}

func (s *single) Do() error {
	s.next, s.done = s.done[:0], s.next
	return nil
}

func (s *single) Result(i int) (int, syscall.Errno) { return s.done[i].n, s.done[i].errno }

// poll returns the number of ready sockets, after waiting for one at most so long. To wait, it needs Linux 5.11.
func poll(epfd int, events []unix.EpollEvent, wait time.Duration) (int, error) {
	call, limit := uintptr(unix.SYS_EPOLL_PWAIT), (*unix.Timespec)(nil) // nil is the timeout 0 of that call
	if wait > 0 {
		call, limit = unix.SYS_EPOLL_PWAIT2, new(unix.NsecToTimespec(int64(wait)))
	}
	n, _, errno := syscall.RawSyscall6(call, uintptr(epfd),
		uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), uintptr(unsafe.Pointer(limit)), 0, 0)
	switch errno {
	case 0:
		return int(n), nil
	case unix.EINTR:
		return 0, nil
	}
	return 0, fmt.Errorf("epoll: %w", errno)
}

var started = time.Now()

// clock is the time since the process started.
func clock() time.Duration { return time.Since(started) }
