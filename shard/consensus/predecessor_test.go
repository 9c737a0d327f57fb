package consensus

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// CopyLock makes a directory a copy of itself. The former lock file stays, as if its process still held it.
func CopyLock(t testing.TB, dir string) {
	path := filepath.Join(dir, "LOCK")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.Rename(path, path+"."+rand.Text()))
	require.NoError(t, os.WriteFile(path, text, 0o600))
}

func TestSchedule_R28_OnlyTheSameLockProvesAnEnd(t *testing.T) {
	dir := t.TempDir()
	sign := func(life uint64) []uint64 {
		lock, err := lockDir(dir)
		require.NoError(t, err)
		defer lock.Close()
		if lock.Identity() == "" {
			t.Skip("the temporary directory is not on a local file system of Linux")
		}
		return signLock(lock, life)
	}
	require.Empty(t, sign(1))
	require.Equal(t, []uint64{1}, sign(2))
	require.Equal(t, []uint64{2, 1}, sign(3))
	CopyLock(t, dir)
	require.Empty(t, sign(4))
	require.Equal(t, []uint64{4}, sign(5))
}

func TestSchedule_R28_OnlyAProvenLifeEndsAfterItsCopies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := &agent{n: &Node{id: identity{Node: "n1"}, locked: time.Now(), life: 3, recovery: RecoveredJournal{Journal: NewJournal()}}, session: 30, endedLives: []uint64{1}}
		st := &control.State{
			Members:  map[string]control.Member{"n1": {}, "n2": {}},
			Sessions: map[shard.Session]control.Session{10: {Node: "n1", Life: 1, Seq: 7}, 20: {Node: "n1", Life: 2}, 30: {Node: "n1", Life: 3}},
		}
		require.Empty(t, a.endPredecessors(st))
		time.Sleep(shard.NearWait)
		require.Equal(t, []control.Entry{control.Expire{Session: 10, Seq: 7}}, a.endPredecessors(st))
	})
}
