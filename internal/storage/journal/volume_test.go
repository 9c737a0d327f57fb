//go:build !race

package journal

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/diskbudget"
)

// These tests write many megabytes or commits, which takes minutes under the race detector.

// 1. Replaced rows fill the disk. 2. No compaction fits any more. 3. Not even a delete can be logged.
func TestSchedule_D16_AJournalWithinItsBudgetNeverFillsTheDisk(t *testing.T) {
	const rows, size = 40, 100_000
	for _, nodeMemory := range []int64{64 << 20, 1 << 30} {
		d := &faultyDisk{MemFS: vfs.NewCrashableMem()}
		d.capacity.Store(diskbudget.MinVolume(rows * (size + 100)))
		c := d.config()
		c.NodeMemory = nodeMemory
		db, err := c.Open(true)
		require.NoError(t, err)
		want := make(map[string]string)
		for i := range 10 * rows {
			b := db.Budget(rows * (size + 100))
			for ; b.Stalled(); b = db.Budget(rows * (size + 100)) {
				time.Sleep(time.Millisecond)
			}
			require.False(t, b.Exhausted(), "at write %d: %+v", i, b)
			key := fmt.Sprint(i % rows)
			want[key] = fmt.Sprint(i, strings.Repeat("x", size))
			commit(t, db, key, want[key])
		}
		require.Nil(t, d.trouble.Load(), "no write has failed")
		got, err := d.afterPowerFailure().checkedRows()
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.NoError(t, db.Close())
	}
}

func TestAFlushThatDoesNotFitLeavesRoomForDeletes(t *testing.T) {
	d, db, _ := withDeletedRows(t, 1<<30) // so its memtables have grown to their full size
	require.NoError(t, db.db.Flush())
	for i := range 30 {
		commit(t, db, fmt.Sprint("new", i), strings.Repeat("x", 100_000))
	}
	require.Eventually(t, func() bool { return !db.measure(0).Busy && db.measure(0).Obsolete == 0 }, time.Minute, time.Millisecond)
	d.leaveFree(1_000_000)
	flushed, err := db.db.AsyncFlush()
	require.NoError(t, err)
	defer d.capacity.Store(0)
	require.Eventually(t, func() bool {
		u := db.measure(0)
		return u.Paused && u.Free > 500_000
	}, 20*time.Second, time.Millisecond)
	db.Delete([]byte("new0"))
	require.NoError(t, db.Commit())

	d.capacity.Store(0)
	<-flushed
	rows, err := d.afterPowerFailure().checkedRows()
	require.NoError(t, err)
	require.Len(t, rows, 10+29)
}

func TestSmallCommitsDoNotPileUpInTheMemtable(t *testing.T) {
	d := &faultyDisk{MemFS: vfs.NewCrashableMem()}
	c := d.config()
	c.NodeMemory = 1 << 30
	db, err := c.Open(true)
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	const commits = 5*flushEvery + 10 // they would fill a fraction of one memtable
	for i := range commits {
		commit(t, db, "k", fmt.Sprint(i))
	}
	require.Eventually(t, func() bool {
		flushed, err := d.afterPowerFailure().config().lastCommitInTables()
		return err == nil && commits-flushed <= flushEvery
	}, 20*time.Second, 10*time.Millisecond)

	rows, err := d.afterPowerFailure().checkedRows()
	require.NoError(t, err)
	require.Equal(t, map[string]string{"k": fmt.Sprint(commits - 1)}, rows)
}
