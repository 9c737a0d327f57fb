//go:build unix

package peer

import (
	"net"
	"syscall"
)

// rawWriter writes to a connection without ever blocking. It is not safe for concurrent use.
type rawWriter struct {
	raw  syscall.RawConn
	b    []byte
	n    int
	once func(fd uintptr) bool
}

// newRawWriter returns a writer that writes to the connection without blocking. It returns nil if the connection has no file
// descriptor.
func newRawWriter(nc net.Conn) *rawWriter {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return nil
	}
	d := &rawWriter{raw: raw}
	d.once = func(fd uintptr) bool {
		d.n, _ = syscall.Write(int(fd), d.b)
		return true
	}
	return d
}

// write returns how many bytes were written. The next blocking write finds the cause if it is
// not all.
func (d *rawWriter) write(b []byte) int {
	d.b, d.n = b, 0
	_ = d.raw.Write(d.once)
	d.b = nil
	return max(0, d.n)
}
