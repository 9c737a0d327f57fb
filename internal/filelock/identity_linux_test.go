package filelock

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// R28: A restarted node ends its former session, whose process still serves from another copy of the directory, or whose clients
// still have copies. It must hold the lock of the same file, on a local file system and in the same boot. It then waits for the
// copies.
func TestSchedule_R28_OtherFileSystemsHaveNoIdentity(t *testing.T) {
	file, err := os.Open("/proc/version")
	require.NoError(t, err)
	defer file.Close()
	require.Empty(t, (&File{file}).Identity())
	for _, kind := range []uint32{unix.NFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC} {
		require.False(t, isLocal(kind))
	}
}

// The mutant of this package; `make mutants` runs it.
func _(system unix.Statfs_t) {
	mutant.New("R28: a lock on any file system is a proof").In((*File).Identity).Always(isLocal(uint32(system.Type)))
}
