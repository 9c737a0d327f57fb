// Package atomicfile replaces a file in one step: it writes a temporary file and renames it. A reader sees either the old content
// or the new content, never a part.
package atomicfile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// ErrUncertain matches an error of the rename or of the directory's sync. After such an error a crash may leave either content.
// After any other error the file is unchanged.
var ErrUncertain = errors.New("the file may have been replaced")

// uncertainError matches ErrUncertain, and keeps the text of its cause.
type uncertainError struct{ error }

func (e uncertainError) Unwrap() []error { return []error{e.error, ErrUncertain} }

// Durability says what is on the disk when a write returns.
type Durability int

const (
	// SyncAll syncs the file and its directory. After a power failure the file has the new content.
	SyncAll Durability = iota
	// SyncAllIfAllowed is SyncAll, but succeeds where a directory cannot be synced at all, as in some shared folders.
	SyncAllIfAllowed
	// SyncContent syncs only the file. After a power failure it has the old or the new content.
	SyncContent
	// SyncNothing is for a file that is meaningless after a power failure, which may leave it incomplete.
	SyncNothing
)

// Step names a step of a write for Options.Before.
type Step int

// The steps, in their order. The content is written between StepCreate and StepSync.
const (
	StepCreate Step = iota
	StepSync
	StepRename
	StepSyncDir
)

// Options configure a write. The zero value writes a durable file that only its owner can read.
type Options struct {
	// Mode has the permissions of the file before the umask applies; 0 means 0600.
	Mode fs.FileMode
	// Durability is SyncAll by default.
	Durability Durability
	// TempSuffix is appended to the path to name the temporary file. Each write replaces what a crash left under that
	// name, so only one writer may run at a time.
	//
	// Without a suffix each write uses a hidden file with a random name, and writers may run concurrently. A write then
	// removes the temporary files of the same path that have not changed for a minute.
	TempSuffix string
	// Before, if set, is called before each step, so that tests can delay the step or make it fail with an error.
	Before func(Step) error
}

// abandonedAfter is the age at which a temporary file with a random name counts as left by a crash. If its writer is still
// running, that writer's rename fails.
const abandonedAfter = time.Minute

// Write replaces the file at path with data. The directory must exist. After an error it removes the temporary file.
func Write(path string, data []byte, o Options) error {
	return WriteFunc(path, o, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// WriteFunc is like Write, but fill writes the content. It gets the temporary file, which keeps its inode when it is renamed,
// and must not close it.
func WriteFunc(path string, o Options, fill func(*os.File) error) error {
	f, err := o.create(path)
	if err != nil {
		return err
	}
	err = fill(f)
	if err == nil && o.Durability != SyncNothing {
		err = o.run(StepSync, f.Sync)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(f.Name()) // it may take space on a full disk
		return err
	}
	if err := o.run(StepRename, func() error { return os.Rename(f.Name(), path) }); err != nil {
		_ = os.Remove(f.Name())
		return uncertainError{err}
	}
	if o.Durability != SyncAll && o.Durability != SyncAllIfAllowed {
		return nil
	}
	err = o.run(StepSyncDir, func() error { return SyncDir(filepath.Dir(path)) })
	if err == nil || o.Durability == SyncAllIfAllowed && isNotAllowed(err) {
		return nil
	}
	return uncertainError{err}
}

func (o Options) run(step Step, do func() error) error {
	if o.Before != nil {
		if err := o.Before(step); err != nil {
			return err
		}
	}
	return do()
}

// create makes a new temporary file. It never opens an existing one: that may be a pipe, which would block, or a link to
// another file, and the content of a file is undefined once its sync has failed.
func (o Options) create(path string) (f *os.File, err error) {
	temp := path + o.TempSuffix
	if o.TempSuffix != "" {
		_ = os.Remove(temp)
	} else {
		dir, name := filepath.Split(path)
		prefix := "." + name + ".new-"
		removeAbandoned(dir, prefix)
		temp = dir + prefix + rand.Text()[:randomLength]
	}
	err = o.run(StepCreate, func() error {
		f, err = os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, cmp.Or(o.Mode, 0o600))
		return err
	})
	return f, err
}

// randomLength is the number of random characters in a temporary name. Each has 5 bits.
const randomLength = 10

// removeAbandoned removes old temporary files. dir is empty or ends with a separator. Errors are ignored, because the write
// does not depend on the removal.
func removeAbandoned(dir, prefix string) {
	entries, _ := os.ReadDir(cmp.Or(dir, "."))
	for _, e := range entries {
		if random, ok := strings.CutPrefix(e.Name(), prefix); !ok || len(random) != randomLength {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) >= abandonedAfter {
			_ = os.Remove(dir + e.Name())
		}
	}
}
