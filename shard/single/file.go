package single

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/leasecache/leasecache/internal/atomicfile"
)

const (
	stateName  = "state"
	tempSuffix = ".tmp"
)

// disk lets tests delay the steps of a write or make them fail.
type disk struct {
	writeData func(*os.File, []byte) (int, error)
	before    func(atomicfile.Step) error // see atomicfile.Options
}

var realDisk = disk{writeData: (*os.File).Write}

// write replaces the state file atomically: after a crash it has the old content or the
// new one.
//
// A failure before the rename leaves the state file as it was: ErrNotWritten. The caller
// may retry. That uses a new temporary file, because the content of a file is undefined
// once its sync failed. After a failure of the rename or later, a crash may bring back
// either content: ErrUnknown.
func (d disk) write(dir string, data []byte) error {
	o := atomicfile.Options{TempSuffix: tempSuffix, Before: d.before}
	err := atomicfile.WriteFunc(filepath.Join(dir, stateName), o, func(f *os.File) error {
		_, err := d.writeData(f, data)
		return err
	})
	switch {
	case errors.Is(err, atomicfile.ErrUncertain):
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNotWritten, err)
	}
	return nil
}

// makeDir creates the directory and its parents with mode 0700.
func makeDir(dir string) error {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return fmt.Errorf("data directory %s is a file", dir)
	}
	return atomicfile.MakeDir(dir, 0o700)
}
