package control

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The leasecached of commit 46df20f wrote the snapshot, with --shards 4, after n1 was forgotten and an "lw k F".
func TestSnapshotOfTheFirstRelease(t *testing.T) {
	data, err := os.ReadFile("testdata/released.snapshot")
	require.NoError(t, err)
	st, err := Restore(data)
	require.NoError(t, err)
	require.Equal(t, "released", st.Cluster)
	require.Equal(t, "127.0.0.1:22102", st.Members["n0"].Peer)
	require.Equal(t, []RemovedNode{{"n1", "aka4dwufhrjbvua2"}}, st.Removed)
	require.Len(t, st.Shards, 4)
	require.True(t, st.Shards[3].Noted.Fenced)
	require.Equal(t, data, st.Snapshot(), "without users, that release still reads it")
}
