package filelock

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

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
