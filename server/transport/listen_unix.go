//go:build unix

package transport

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// longestPath is the longest path of a socket that every system allows; they differ by a
// few bytes.
const longestPath = 103

// backlog is how many connections may wait to be accepted: as many as the system allows, like those of a
// port. When it is full, a Unix socket refuses clients, while TCP lets them try again.
const backlog = 1<<16 - 1

// listenUnix listens on a socket that has its permissions before a client can connect to it:
// until it listens, all connections are refused.
//
// The socket of a dead process is replaced. Two processes that start at the same time must not
// both do that:
//
//	1 Process A finds a dead socket, removes it and binds the path. It does not listen yet.
//	2 B's connection is refused, as by a dead process, and B removes A's socket.
//	3 Both are running, and clients reach only one of them.
//
// So all of it is done under a lock on the directory, which the kernel releases with the
// process.
func listenUnix(path string, mode fs.FileMode) (net.Listener, error) {
	if path[0] == '@' {
		path = "./" + path // it would be a name without a file, and without permissions
	}
	switch {
	case len(path) > longestPath:
		return nil, errors.New("the path is too long for a socket: the limit is 103 bytes")
	case strings.IndexByte(path, 0) >= 0:
		return nil, errors.New("the path contains a zero byte")
	}
	unlock, err := lockDirectory(filepath.Dir(path))
	if err != nil {
		return nil, plain(err)
	}
	defer unlock()
	if err := clearStale(path); err != nil {
		return nil, err
	}
	// Child processes must not inherit it, so none may be forked between the two calls.
	syscall.ForkLock.RLock()
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), path)
	defer file.Close() // the listener has a duplicate
	if err := syscall.Bind(fd, &syscall.SockaddrUnix{Name: path}); err != nil {
		return nil, err
	}
	ln, err := listenAt(file, fd, path, mode)
	if err != nil {
		_ = os.Remove(path) // bind made it
	}
	return ln, err
}

func listenAt(file *os.File, fd int, path string, mode fs.FileMode) (net.Listener, error) {
	if err := os.Chmod(path, mode); err != nil {
		return nil, plain(err)
	}
	if err := syscall.Listen(fd, backlog); err != nil {
		return nil, err
	}
	ln, err := net.FileListener(file)
	if err != nil {
		return nil, plain(err)
	}
	l, err := newUnixListener(ln.(*net.UnixListener), path)
	if err != nil {
		_ = ln.Close()
		return nil, plain(err)
	}
	return l, nil
}

// lockPatience is how long a start waits for the lock. Every process that can read the
// directory can lock it, so a start does not wait longer: the lock only guards against
// another start at the same moment.
const lockPatience = 2 * time.Second

// lockDirectory returns without a lock if there can be none, or not in time.
func lockDirectory(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0) // opening anything else might block
	if err != nil {
		if errors.Is(err, fs.ErrPermission) {
			return func() {}, nil // a directory that cannot be read may still be writable
		}
		return nil, err
	}
	for end := time.Now().Add(lockPatience); ; time.Sleep(10 * time.Millisecond) {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) || time.Now().After(end) {
			return func() { _ = f.Close() }, nil // a file system without locks has none
		}
	}
}
