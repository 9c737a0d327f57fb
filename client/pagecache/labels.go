package pagecache

import "unsafe"

// Go offers no public way to get the address of a goroutine's profile labels, but its runtime promises to keep these two functions.

//go:linkname goroutineLabels runtime/pprof.runtime_getProfLabel
func goroutineLabels() unsafe.Pointer

//go:linkname setGoroutineLabels runtime/pprof.runtime_setProfLabel
func setGoroutineLabels(unsafe.Pointer)
