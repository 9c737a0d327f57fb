//go:build !linux

package transport

import "github.com/leasecache/leasecache/internal/buffers"

// resized returns a buffer of another size with the first have bytes of buf.
func resized(buf []byte, have, size int) []byte {
	next := buffers.Get(size)[:size]
	copy(next, buf[:have])
	release(buf)
	return next
}

func release(buf []byte) { buffers.Put(buf) }
