//go:build !linux

package filelock

// Identity is known only on Linux.
func (f *File) Identity() string { return "" }
