package pebbledir

import (
	"runtime"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// overlapping is a file whose reads from the device overlap with those of other goroutines.
//
// A goroutine that waits in a system call keeps its processor until Go's monitor takes it away, and a fast device replies before
// that. The event loops have all processors but one, so the device would get one read at a time.
type overlapping struct{ vfs.File }

func overlapReads(file vfs.File) vfs.File {
	if file.Fd() == vfs.InvalidFd {
		return file
	}
	return overlapping{file}
}

// ReadAt first reads without waiting. If the page cache lacks the bytes, that starts the device, and the other
// readers start their reads before this one waits.
func (f overlapping) ReadAt(p []byte, at int64) (int, error) {
	n, err := unix.Preadv2(int(f.Fd()), [][]byte{p}, at, unix.RWF_NOWAIT)
	if err == nil && n == len(p) {
		return n, nil
	}
	if err == nil || err == unix.EAGAIN {
		runtime.Gosched()
	}
	return f.File.ReadAt(p, at) // it also reports errors, and serves file systems without RWF_NOWAIT
}
