package node

import (
	"fmt"
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// Not even root can write there.
func TestDataDirThatCannotBeWritten(t *testing.T) {
	process.NeedsLinux(t, "/sys")
	for _, dir := range []string{"/sys/leasecached", "/sys/leasecached/data"} {
		err := newHarness().execute(t.Context(), []string{"--data-dir", dir, "--cluster", "127.0.0.1:0", "--listen", "127.0.0.1:0"})
		require.ErrorContains(t, err, "/sys/leasecached: ")
		require.ErrorContains(t, err, "use a --data-dir that this user can write, or --ephemeral to store nothing on disk")
		require.Equal(t, 1, ExitCode(err))
	}
}

func TestSuggestDataDir(t *testing.T) {
	h := newHarness()
	h.Config.DataDir = "/var/lib/cache"
	for path, want := range map[string]bool{
		"/var/lib/cache/raft.db": true, "/var/lib/cache": true, "/var/lib": true, "/": true, "/var/lib/cached/LOCK": false, "/etc/users": false,
	} {
		for _, why := range []error{syscall.EACCES, syscall.EPERM, syscall.EROFS, syscall.EIO} {
			err := fmt.Errorf("start: %w", &fs.PathError{Op: "open", Path: path, Err: why})
			if want && why != syscall.EIO {
				require.ErrorContains(t, h.suggestDataDir(err), "--ephemeral", path)
			} else {
				require.Equal(t, err, h.suggestDataDir(err), path)
			}
		}
	}
	h.Config.Ephemeral = true
	err := &fs.PathError{Op: "open", Path: "/", Err: syscall.EACCES}
	require.Equal(t, err, h.suggestDataDir(err))
}
