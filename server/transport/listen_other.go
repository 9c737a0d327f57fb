//go:build !unix

package transport

import (
	"errors"
	"io/fs"
	"net"
)

func listenUnix(string, fs.FileMode) (net.Listener, error) { return nil, errors.ErrUnsupported }
