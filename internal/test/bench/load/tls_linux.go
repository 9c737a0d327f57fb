package load

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// records encrypts and decrypts for a connection in memory, so that the generator reads and writes in
// the same way with TLS as without.
type records struct {
	net.Conn // for the handshake; nil after it
	tls      *tls.Conn
	in, out  bytes.Buffer
	plain    bytes.Buffer
}

// handshake begins TLS on a socket.
func handshake(fd int, config *tls.Config) (*records, error) {
	dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("fcntl: %w", err)
	}
	f := os.NewFile(uintptr(dup), "socket")
	defer f.Close()
	nc, err := net.FileConn(f)
	if err != nil {
		return nil, err
	}
	r := &records{Conn: nc}
	r.tls = tls.Client(r, config)
	err = errors.Join(nc.SetDeadline(time.Now().Add(silence)), r.tls.Handshake(), nc.Close())
	r.Conn = nil
	return r, err
}

func (r *records) Read(b []byte) (int, error) {
	if r.Conn != nil {
		return r.Conn.Read(b)
	}
	if r.in.Len() == 0 {
		return 0, os.ErrDeadlineExceeded // after which TLS can continue
	}
	return r.in.Read(b)
}

func (r *records) Write(b []byte) (int, error) {
	if r.Conn != nil {
		return r.Conn.Write(b)
	}
	return r.out.Write(b)
}

// encrypt replaces b[from:] with its records.
func (r *records) encrypt(b []byte, from int) []byte {
	r.out.Reset()
	_, _ = r.tls.Write(b[from:]) // fails only after decrypt has
	return append(b[:from], r.out.Bytes()...)
}

// decrypt returns b[:from] and the content of the records behind it.
func (r *records) decrypt(b []byte, from int) ([]byte, error) {
	r.plain.Reset()
	r.plain.Write(b[:from])
	r.in.Write(b[from:])
	if _, err := r.plain.ReadFrom(r.tls); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, err
	}
	return r.plain.Bytes(), nil
}
