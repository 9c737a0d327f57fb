// Package filelock locks a file, so that only one process uses its directory.
package filelock

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// ErrHeld means that another process, or another File of this one, has the lock.
var ErrHeld = errors.New("in use by another process")

// File is an open file that is locked until Close, or until the process ends.
type File struct{ *os.File }

// Lock creates the file if it is missing, and locks it without waiting. The error is ErrHeld or one of the
// system.
//
// Nobody may remove the file: a process that opened it before and one that created it again would both
// have the lock.
func Lock(path string) (*File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := lock(f); err != nil {
		_ = f.Close() // nothing was written
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, ErrHeld
		}
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return &File{f}, nil
}

// Close releases the lock and closes the file. Closing alone does not release it:
//
//	1 Another goroutine starts a program. Until its exec, the child has a copy of the descriptor.
//	2 The file is closed, and the copy keeps the lock. 3 Lock fails.
func (f *File) Close() error {
	return errors.Join(unlock(f.File), f.File.Close())
}
