//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package memory

import "golang.org/x/sys/unix"

// growable means that address space can be reserved without memory.
const growable = true

// mapMemory reserves n bytes of address space outside the Go heap. They must be committed
// before they are accessed. Until then the system does not count them, so the reservation
// may exceed its memory.
func mapMemory(n int) ([]byte, error) {
	mem, err := unix.Mmap(-1, 0, n, unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err == nil {
		refuseHugePages(mem)
	}
	return mem, err
}

func commitPages(pages []byte) error { return unix.Mprotect(pages, unix.PROT_READ|unix.PROT_WRITE) }

func returnPages(pages []byte) error { return unix.Madvise(pages, unix.MADV_DONTNEED) }

func unmapMemory(mem []byte) error { return unix.Munmap(mem) }
