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

// Fill uses up all free space of the disk, except for spare bytes.
func (d *Disk) Fill(spare int64) {
	d.t.Helper()
	f, err := os.Create(d.filler())
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	written := int64(0)
	for size := 64 << 10; size > 0; {
		n, err := f.Write(make([]byte, size))
		written += int64(n)
		switch {
		case errors.Is(err, syscall.ENOSPC):
			size /= 2
		case err != nil:
			d.t.Fatal(err)
		}
	}
	if err := f.Truncate(written - spare); err != nil {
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
