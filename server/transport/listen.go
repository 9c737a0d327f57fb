package transport

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"
)

// ErrListen wraps all errors of Listen and Bind.
var ErrListen = errors.New("cannot listen for clients")

// Listen listens on TCP addresses and, unless its path is empty, on a Unix socket with the
// given permissions.
func Listen(addresses []string, socket string, mode fs.FileMode) ([]net.Listener, error) {
	return open(net.Listen, addresses, socket, mode)
}

// Bind is Listen, but on Linux its TCP ports refuse connections until Transport.Listen. Elsewhere, and on the Unix socket, clients
// can connect at once, and wait for Transport.Serve.
func Bind(addresses []string, socket string, mode fs.FileMode) ([]net.Listener, error) {
	return open(bindTCP, addresses, socket, mode)
}

// Listen lets clients connect to the listeners of Bind. It does nothing after Refuse.
func (t *Transport) Listen() error {
	for _, ln := range t.listeners {
		if err := listenTCP(ln); err != nil && !errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("%w: %w", ErrListen, err)
		}
	}
	return nil
}

func open(openTCP func(network, address string) (net.Listener, error), addresses []string, socket string, mode fs.FileMode,
) (list []net.Listener, err error) {
	for _, address := range addresses {
		ln, err := openTCP(family(address), address)
		if err != nil {
			closeAll(list)
			return nil, fmt.Errorf("%w: %w", ErrListen, err)
		}
		list = append(list, ln)
	}
	if socket != "" {
		ln, err := listenUnix(socket, mode)
		if err != nil {
			closeAll(list)
			return nil, fmt.Errorf("%w on the Unix socket %s: %w", ErrListen, socket, err)
		}
		list = append(list, ln)
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%w: neither a port nor a Unix socket is given", ErrListen)
	}
	return list, nil
}

// family returns the network to listen on. A numeric address means only itself, but Go takes
// 0.0.0.0 for every address, including those of IPv6.
func family(address string) string {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	switch {
	case err != nil || ip == nil:
		return "tcp"
	case ip.To4() != nil:
		return "tcp4"
	}
	return "tcp6"
}

func closeAll(list []net.Listener) {
	for _, ln := range list {
		_ = ln.Close() // an error changes nothing: it is closed
	}
}

// unixListener removes its file when it is closed, but only if the file is still its own:
// another process may have put a socket of the same name there.
type unixListener struct {
	*net.UnixListener
	path string
	made fs.FileInfo
}

// newUnixListener takes over a socket that listens at path.
func newUnixListener(ln *net.UnixListener, path string) (*unixListener, error) {
	ln.SetUnlinkOnClose(false)
	made, err := os.Lstat(path)
	return &unixListener{ln, path, made}, err
}

// Close removes the file first: as long as the socket listens, no other process takes it for
// that of a dead process and puts its own there.
func (l *unixListener) Close() error {
	if now, err := os.Lstat(l.path); err == nil && os.SameFile(now, l.made) {
		_ = os.Remove(l.path) // the next start replaces it
	}
	return l.UnixListener.Close()
}

// clearStale removes the socket of a dead process. It does not remove other files, or sockets
// that may belong to a live process.
func clearStale(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return plain(err)
	case info.Mode().Type() != fs.ModeSocket:
		return errors.New("the file exists and is not a socket")
	}
	nc, err := net.DialTimeout("unix", path, time.Second)
	switch {
	case err == nil:
		_ = nc.Close()
		return errors.New("another process is listening on it")
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case !errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("cannot check whether a process listens on the existing socket: %w", plain(err))
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot remove the socket of a dead process: %w", plain(err))
	}
	return nil
}

// plain returns the innermost error: the caller names the file itself.
func plain(err error) error {
	for inner := errors.Unwrap(err); inner != nil; inner = errors.Unwrap(err) {
		err = inner
	}
	return err
}
