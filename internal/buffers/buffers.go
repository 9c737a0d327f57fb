// Package buffers reuses the memory of large requests and replies. To allocate, clear and collect such a buffer costs several times as much as
// to fill it. Its functions take buffers of any size, and leave the small and the huge ones to the garbage collector.
package buffers

import (
	"math/bits"
	"slices"
	"sync"
)

const (
	least = 8 << 10
	most  = 4 << 20
)

// pools has four sizes for each power of two.
var pools [4 * bits.UintSize]sync.Pool

// class returns the pool with the smallest buffers that hold n bytes, and their size.
func class(n int) (pool *sync.Pool, size int) {
	shift := bits.Len(uint(n-1)) - 3
	steps := (n-1)>>shift + 1
	return &pools[4*shift+steps], steps << shift
}

// Size returns the capacity of Get(n).
func Size(n int) int {
	if n >= least && n <= most {
		_, n = class(n)
	}
	return n
}

// Get returns an empty buffer with room for n bytes. Its memory is not cleared.
func Get(n int) []byte {
	if n >= least && n <= most {
		pool, _ := class(n)
		if b, ok := pool.Get().(*[]byte); ok {
			return *b
		}
	}
	return make([]byte, 0, Size(n))
}

// Put returns a buffer to its pool. Nothing may refer to it any more.
func Put(b []byte) {
	if cap(b) < least || cap(b) > most {
		return
	}
	if pool, size := class(cap(b)); size == cap(b) {
		pool.Put(new(b[:0]))
	}
}

// Grow is slices.Grow for a buffer to which nothing else refers.
func Grow(b []byte, n int) []byte {
	if len(b)+n <= cap(b) || len(b)+n < least {
		return slices.Grow(b, n)
	}
	grown := append(Get(max(len(b)+n, len(b)*3/2)), b...)
	Put(b)
	return grown
}

// Append is like the built-in append, but takes a larger buffer from the pools, and returns the former one to them.
func Append(b, more []byte) []byte {
	if len(b)+len(more) > cap(b) {
		b = Grow(b, len(more))
	}
	return append(b, more...)
}
