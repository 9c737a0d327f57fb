package transport

import (
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/buffers"
)

// largeBuffer is the size from which on a buffer for a request lies outside Go's heap. There it grows
// without being copied: the system maps its pages to another address. On an event loop, copies of a
// value of 100 MB would stop all other connections for hundreds of milliseconds. Requests with values of
// the default size stay below it: for them, Go's heap is faster.
const largeBuffer = 3 << 19

// resized returns a buffer of another size with the first have bytes of buf, which must not be used any
// more.
func resized(buf []byte, have, size int) []byte {
	switch {
	case size < largeBuffer:
	case len(buf) >= largeBuffer:
		if moved, err := unix.Mremap(buf, size, unix.MREMAP_MAYMOVE); err == nil {
			return moved
		}
	default:
		if mapped, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON); err == nil {
			copy(mapped, buf[:have])
			release(buf)
			return mapped
		}
	}
	next := buffers.Get(size)[:size]
	copy(next, buf[:have])
	release(buf)
	return next
}

// release frees a buffer that is not used any more. Returning the pages of a large one takes the system
// some milliseconds, so another thread does it.
func release(buf []byte) {
	if len(buf) >= largeBuffer {
		go func() { _ = unix.Munmap(buf) }() // fails if it is in Go's heap
	} else {
		buffers.Put(buf)
	}
}
