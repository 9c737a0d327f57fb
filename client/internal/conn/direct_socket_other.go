//go:build !linux || !(amd64 || arm64)

package conn

import (
	"io"
	"net"
)

// direct returns nc: this system has no faster way to use it.
func direct(nc net.Conn) io.ReadWriter { return nc }
