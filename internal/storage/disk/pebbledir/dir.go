// Package pebbledir keeps the rows of a disk tier in Pebble's sorted tables.
package pebbledir

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/leasecache/leasecache/internal/storage/disk"
)

// Options of a Dir.
type Options struct {
	Path      string // created if it is missing
	OpenFiles int    // that stay open between reads
	FS        vfs.FS // nil is the operating system's
}

// Dir is a directory with a subdirectory for each set of files. It touches nothing else in there but its
// lock.
type Dir struct {
	o    Options
	mu   sync.Mutex
	lock io.Closer // nil until Lock has succeeded
}

const setPrefix = "leasecache-rows-"

var isSet = regexp.MustCompile(`^` + setPrefix + `[A-Z2-7]+$`).MatchString

// ErrLocked means that another process uses the directory.
var ErrLocked = errors.New("in use by another process")

// New returns a Dir, without a look at the disk.
func New(o Options) *Dir {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	return &Dir{o: o}
}

// Lock creates the directory and locks it until Close. Open does that, too.
func (d *Dir) Lock() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock != nil {
		return nil
	}
	if err := d.o.FS.MkdirAll(d.o.Path, 0o700); err != nil {
		return err
	}
	lock, err := d.o.FS.Lock(d.o.FS.PathJoin(d.o.Path, "leasecache.lock"))
	if errors.Is(err, syscall.EAGAIN) {
		return fmt.Errorf("%s is %w", d.o.Path, ErrLocked)
	}
	if err == nil {
		d.lock = lock
	}
	return err
}

// Close releases the lock.
func (d *Dir) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	lock := d.lock
	d.lock = nil
	if lock == nil {
		return nil
	}
	return lock.Close()
}

func (d *Dir) path(name string) string { return d.o.FS.PathJoin(d.o.Path, setPrefix+name) }

// Open implements disk.Dir.
func (d *Dir) Open(former disk.Contents, name string) (disk.Files, error) {
	fs := d.o.FS
	if err := d.Lock(); err != nil {
		return nil, err
	}
	others, err := fs.List(d.o.Path)
	if err != nil {
		return nil, err
	}
	removed := make(chan struct{})
	go func() {
		defer close(removed)
		for _, other := range others {
			if isSet(other) && other != setPrefix+former.Name {
				_ = fs.RemoveAll(fs.PathJoin(d.o.Path, other)) // the next start retries
			}
		}
	}()
	// On a disk that the other sets have filled, there is no room for a new one before they are gone.
	if usage, err := fs.GetDiskUsage(d.o.Path); err == nil && usage.AvailBytes < disk.MinSize {
		<-removed
	}
	if former.Name != "" {
		err = fs.Rename(d.path(former.Name), d.path(name))
	} else {
		err = fs.MkdirAll(d.path(name), 0o700)
	}
	if err != nil {
		return nil, err
	}
	// The new name must outlive a power failure after a clean stop. If it does not, the tier starts empty.
	for _, path := range []string{d.o.Path, fs.PathDir(d.o.Path)} {
		_ = syncDir(fs, path)
	}
	return openFiles(d.path(name), d.o, former.Files)
}

// Remove implements disk.Dir.
func (d *Dir) Remove(name string) error { return d.o.FS.RemoveAll(d.path(name)) }
