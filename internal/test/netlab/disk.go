package netlab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Disk is a small file system of its own. A test can fill it.
type Disk struct {
	Dir string
	t   TB
}

// NewDisk mounts a file system. It is removed when the test ends.
func NewDisk(t testing.TB, bytes int64) *Disk {
	t.Helper()
	d, err := TryDisk(t, bytes)
	if err != nil {
		t.Skip(err)
	}
	return d
}

// TryDisk is NewDisk, but returns an error where NewDisk skips the test.
func TryDisk(t TB, bytes int64) (*Disk, error) {
	t.Helper()
	dir, err := os.MkdirTemp("", "leasecache-disk-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Remove(dir) }) // it is empty once it is unmounted
	if err := mount(dir, bytes); err != nil {
		if os.Getenv(Required) == "1" {
			t.Fatalf("cannot mount a file system: %v", err)
		}
		return nil, fmt.Errorf("cannot mount a file system: %w", err)
	}
	t.Cleanup(func() {
		if err := unmount(dir); err != nil {
			t.Fatalf("cannot unmount %s: %v", dir, err)
		}
	})
	return &Disk{dir, t}, nil
}

func (d *Disk) filler() string { return filepath.Join(d.Dir, "full") }

// Fill uses up the free space of the disk, except for spare bytes. Call it again to take the space
// that has become free since.
func (d *Disk) Fill(spare int64) {
	d.t.Helper()
	free, err := freeBytes(d.Dir)
	if err != nil {
		d.t.Fatal(err)
	}
	f, err := os.OpenFile(d.filler(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	// The write comes up short if another process has taken some of the space meanwhile.
	if _, err := f.Write(make([]byte, max(free-spare, 0))); err != nil && !errors.Is(err, syscall.ENOSPC) {
		d.t.Fatal(err)
	}
}

// Free gives back what Fill took.
func (d *Disk) Free() {
	d.t.Helper()
	if err := os.Remove(d.filler()); err != nil {
		d.t.Fatal(err)
	}
}
