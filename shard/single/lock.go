package single

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/leasecache/leasecache/internal/filelock"
)

const lockName = "LOCK"

// lockDir locks the directory for this process until the file is closed or the process
// ends.
func lockDir(dir string) (*filelock.File, error) {
	path := filepath.Join(dir, lockName)
	f, err := filelock.Lock(path)
	if errors.Is(err, filelock.ErrHeld) {
		return nil, fmt.Errorf("data directory %s is %w%s", dir, ErrLocked, holder(path))
	}
	if err != nil {
		return nil, err
	}
	// The process id is for the error message; the lock does not depend on it.
	if err := f.Truncate(0); err == nil {
		_, _ = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	}
	return f, nil
}

// holder returns the process id in the lock file for an error message, "" if there is none.
func holder(path string) string {
	text, _ := os.ReadFile(path)
	pid, err := strconv.Atoi(string(bytes.TrimSpace(text)))
	if err != nil {
		return ""
	}
	return fmt.Sprintf(" (%d)", pid)
}

// stillLocked returns nil if the directory at that path is the one that this process locked.
// If it was moved or removed and created again, it belongs to another process, whose epochs
// a write would replace.
func stillLocked(dir string, lock *filelock.File) error {
	locked, err := lock.Stat()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotWritten, err)
	}
	current, err := os.Stat(filepath.Join(dir, lockName))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotWritten, err)
	}
	if !os.SameFile(locked, current) {
		return fmt.Errorf("%w: data directory %s was replaced", ErrNotWritten, dir)
	}
	return nil
}
