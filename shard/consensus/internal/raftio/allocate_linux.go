package raftio

import (
	"errors"
	"os"
	"syscall"
)

// allocate gives a file disk space up to a size, or up to half of the free space, and makes it at
// least as long. It returns the size.
func allocate(f *os.File, size int64) (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	var fs syscall.Statfs_t
	if err := syscall.Fstatfs(int(f.Fd()), &fs); err != nil {
		return 0, err
	}
	size = max(info.Size(), min(size, info.Size()+int64(fs.Bavail)*int64(fs.Bsize)/2))
	for {
		if err := syscall.Fallocate(int(f.Fd()), 0, 0, size); !errors.Is(err, syscall.EINTR) {
			return size, err
		}
	}
}
