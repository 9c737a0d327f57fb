package filelock

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// Identity names the file among all files that are open on any machine, or is "" if nothing does.
func (f *File) Identity() string {
	const uuidLength = 36
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	boot = bytes.TrimSpace(boot)
	var system unix.Statfs_t
	var file unix.Stat_t
	err = errors.Join(err, unix.Fstatfs(int(f.Fd()), &system), unix.Fstat(int(f.Fd()), &file))
	if err != nil || len(boot) != uuidLength || !isLocal(uint32(system.Type)) {
		return ""
	}
	return fmt.Sprintf("%s/%d/%d", boot, file.Dev, file.Ino)
}

// isLocal reports whether a file system can be trusted to identify a file. Network file systems can lose a lock, and the numbers of
// overlays and FUSE may repeat.
func isLocal(kind uint32) bool {
	return slices.Contains([]uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC}, kind)
}
