package reply

import (
	"math"

	"golang.org/x/sys/unix"
)

// Unread returns how many written bytes the client's side has not taken yet, or math.MaxInt if the
// kernel does not say. It becomes smaller while the client reads, long before the socket takes more.
//
// TCP shows that only in steps: a full receive buffer announces room again when about 100 kB of it
// are free. So a client that reads less than one step between two looks seems not to read.
func Unread(fd int) int {
	n, err := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
	if err != nil {
		return math.MaxInt
	}
	if n > 0 && isReset(fd) { // the count would stay for ever
		return math.MaxInt
	}
	return n
}

func isReset(fd int) bool {
	ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd)}}, 0) // an error gives -1
	return ready > 0
}

// Readable reports whether the socket has received bytes that were not read yet.
func Readable(fd int) bool {
	n, err := unix.IoctlGetInt(fd, unix.SIOCINQ)
	return err == nil && n > 0
}
