//go:build amd64 || arm64

package conn

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// directSocket reads and writes a socket by system calls of which Go's scheduler is not notified. They never block.
//
// While a lone caller waits for its reply, the program is idle, and the scheduler's monitor thread goes to sleep. An
// ordinary system call wakes that thread, once for each request. Without one it sleeps until the next timer, and
// preempts no goroutine meanwhile. So only Exchange may use this type: the ticker of rest is running then.
type directSocket struct {
	nc  net.Conn
	raw syscall.RawConn

	// The current call. The functions are made once, so that it needs no memory.
	buf           []byte
	n             int
	errno         syscall.Errno
	receive, send func(fd uintptr) (done bool)
}

// direct returns a faster way to use nc, for one goroutine at a time, or nc. A type that wraps a socket keeps its own
// Read and Write.
func direct(nc net.Conn) io.ReadWriter {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return nc
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nc
	}
	s := &directSocket{nc: nc, raw: raw}
	s.receive = func(fd uintptr) bool { return s.call(syscall.SYS_RECVFROM, fd, 0) }
	s.send = func(fd uintptr) bool { return s.call(syscall.SYS_SENDTO, fd, syscall.MSG_NOSIGNAL) }
	return s
}

// call makes one system call on the socket, without blocking. It returns false if the socket is not ready.
func (s *directSocket) call(trap, fd, flags uintptr) bool {
	for {
		n, _, errno := syscall.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(s.buf))), uintptr(len(s.buf)), flags|syscall.MSG_DONTWAIT, 0, 0)
		s.n, s.errno = int(n), errno
		if errno != syscall.EINTR {
			return errno != syscall.EAGAIN
		}
	}
}

func (s *directSocket) Read(b []byte) (int, error) {
	s.buf = b
	n, err := s.result("read", s.raw.Read(s.receive))
	if err == nil && n == 0 && len(b) > 0 {
		err = io.EOF
	}
	return n, err
}

func (s *directSocket) Write(b []byte) (written int, err error) {
	for n := 0; err == nil && written < len(b); written += n {
		s.buf = b[written:]
		n, err = s.result("write", s.raw.Write(s.send))
	}
	return written, err
}

// result ends the current call. Its errors are those of package net.
func (s *directSocket) result(op string, err error) (int, error) {
	s.buf = nil
	if err == nil && s.errno != 0 {
		err = &net.OpError{Op: op, Net: "tcp", Source: s.nc.LocalAddr(), Addr: s.nc.RemoteAddr(), Err: os.NewSyscallError(op, s.errno)}
	}
	if err != nil {
		return 0, err
	}
	return s.n, nil
}
