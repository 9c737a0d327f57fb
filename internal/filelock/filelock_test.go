package filelock

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCloseReleasesTheLockWhileACopyIsOpen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "LOCK")
	first, err := Lock(path)
	require.NoError(t, err)
	inChild, err := syscall.Dup(int(first.Fd()))
	require.NoError(t, err)
	defer syscall.Close(inChild)
	_, err = Lock(path)
	require.ErrorIs(t, err, ErrHeld)

	require.NoError(t, first.Close())
	second, err := Lock(path)
	require.NoError(t, err)
	require.NoError(t, second.Close())
}
