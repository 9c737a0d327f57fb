package netlab

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Disk is a small file system of its own. A test can fill it.
type Disk struct {
	Dir string
	t   testing.TB
}

// NewDisk mounts a file system. It is removed when the test ends.
func NewDisk(t testing.TB, bytes int64) *Disk {
	t.Helper()
	dir := t.TempDir()
	if err := mount(dir, bytes); err != nil {
		if os.Getenv(Required) == "1" {
			t.Fatalf("cannot mount a file system: %v", err)
		}
		t.Skipf("cannot mount a file system: %v", err)
	}
	t.Cleanup(func() {
		if err := unmount(dir); err != nil {
			t.Errorf("cannot unmount %s: %v", dir, err)
		}
	})
	return &Disk{dir, t}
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
