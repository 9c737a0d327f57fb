package transport

import "golang.org/x/sys/unix"

const (
	otherDescriptors = 10 << 10 // of the disk tier, the other nodes and the admin port
	maxDescriptors   = 1 << 20  // the kernel needs 8 bytes for each
)

// growDescriptorTable makes room for so many connections in the kernel's table of descriptors, which never shrinks. Otherwise the
// loop that accepts would stop for 10 ms or more at each doubling of the table. open is any open descriptor. A failure costs only those stops.
func growDescriptorTable(open, conns int) {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return
	}
	size := min(uint64(conns)+otherDescriptors, maxDescriptors, limit.Cur)
	highest, err := unix.FcntlInt(uintptr(open), unix.F_DUPFD_CLOEXEC, int(size)-1)
	if err == nil {
		_ = unix.Close(highest) // nothing was written to it
	}
}
