package memory

import "golang.org/x/sys/unix"

// refuseHugePages keeps a kernel whose transparent huge pages are set to "always" from filling the gaps of returned segments
// again. The call fails only on a kernel without huge pages.
func refuseHugePages(mem []byte) { _ = unix.Madvise(mem, unix.MADV_NOHUGEPAGE) }
