package raftio

import (
	"log/slog"
	"os"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestOtherUsersCannotReadSnapshots(t *testing.T) {
	d, err := OpenDisk(t.TempDir(), slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	defer d.Close()
	require.NoError(t, os.Chmod(d.snaps.dir, 0o755)) // as with the usual umask
	_, transport := raft.NewInmemTransport("")
	sink, err := d.snaps.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, transport)
	require.NoError(t, err)
	info, err := os.Stat(d.snaps.dir)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o700), info.Mode().Perm())
	require.NoError(t, sink.Close())
}
