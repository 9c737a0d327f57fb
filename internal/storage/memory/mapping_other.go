//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package memory

import "os"

const growable = false

// mapMemory takes the memory from the Go heap where there is no anonymous mapping. It has
// no pointers, so the garbage collector does not scan it; but it counts as heap, and none
// of it is returned to the system while the cache is open.
func mapMemory(n int) ([]byte, error) {
	system := pager{pageSize: os.Getpagesize()}
	mem := make([]byte, n+2*system.pageSize) // like a mapping, it has the whole first and last page
	return mem[system.pageSize-system.offsetInPage(mem):][:n], nil
}

func commitPages([]byte) error { return nil }

func returnPages([]byte) error { return nil }

func unmapMemory([]byte) error { return nil }
