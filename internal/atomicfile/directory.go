package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// SyncDir makes the creation, renaming and removal of a directory's entries durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// isNotAllowed reports whether an error of SyncDir means that the directory can never be synced: its file system has no such
// call, or the user may write to it but not read it.
func isNotAllowed(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EBADF) || errors.Is(err, fs.ErrPermission)
}

// MakeDir is os.MkdirAll that also syncs each directory that gets a new entry, where that is allowed. Otherwise a power failure
// could remove a new directory, with the files that were synced in it.
func MakeDir(dir string, mode fs.FileMode) error {
	var missing []string
	for path := filepath.Clean(dir); isMissing(path) && path != filepath.Dir(path); path = filepath.Dir(path) {
		missing = append(missing, path)
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	for _, path := range missing {
		err := SyncDir(filepath.Dir(path))
		// A path is still missing if Clean has removed a link, as from link/../dir.
		if err != nil && !isNotAllowed(err) && !isMissing(path) {
			return err
		}
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
