package journal

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func (d *faultyDisk) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	capacity := d.capacity.Load()
	if capacity == 0 {
		return vfs.DiskUsage{AvailBytes: 1 << 40, TotalBytes: 1 << 40}, nil
	}
	used, _ := (&Config{Dir: dir, files: d}).fileSizes()
	return vfs.DiskUsage{AvailBytes: uint64(max(capacity-used, 0)), TotalBytes: uint64(capacity)}, nil
}

// fits reports whether the disk has room for the file to reach a size.
func (f *faultyFile) fits(size int64) bool {
	info, err := f.Stat()
	usage, _ := f.disk.GetDiskUsage("journal")
	return err != nil || size-info.Size() <= int64(usage.AvailBytes)
}

// leaveFree limits the disk to what it holds now, plus some bytes.
func (d *faultyDisk) leaveFree(bytes int64) {
	used, _ := d.config().fileSizes()
	d.capacity.Store(used + bytes)
}

// withDeletedRows returns a journal in which 10 of 300 rows of 100 kB are left.
func withDeletedRows(t *testing.T, nodeMemory int64) (*faultyDisk, *DB, map[string]string) {
	d := &faultyDisk{MemFS: vfs.NewCrashableMem()}
	c := d.config()
	c.NodeMemory = nodeMemory
	db, err := c.Open(true)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	kept, value := make(map[string]string), strings.Repeat("x", 100_000)
	for i := range 300 {
		commit(t, db, fmt.Sprint(i), value)
	}
	for i := range 300 {
		if i%30 == 0 {
			kept[fmt.Sprint(i)] = value
		} else {
			db.Delete(fmt.Append(nil, i))
		}
	}
	require.NoError(t, db.Commit())
	return d, db, kept
}

func awaitSize(t *testing.T, db *DB, limit int64) {
	require.Eventually(t, func() bool {
		db.Shrink(1_000_000, limit)
		size, _ := db.config.fileSizes()
		return size <= limit
	}, time.Minute, 10*time.Millisecond)
}

// A small node has the deleted rows in its tables, and a large one in its logs.
func TestShrinkGivesTheSpaceOfDeletedRowsBack(t *testing.T) {
	for _, nodeMemory := range []int64{64 << 20, 1 << 30} {
		d, db, kept := withDeletedRows(t, nodeMemory)
		awaitSize(t, db, 2_000_000)
		for i := range 50 { // Pebble tries to reuse the logs that are gone
			kept["new"] = fmt.Sprint(i, strings.Repeat("y", 100_000))
			commit(t, db, "new", kept["new"])
		}
		rows, err := d.afterPowerFailure().checkedRows()
		require.NoError(t, err)
		require.Equal(t, kept, rows)
	}
}

func TestShrinkDoesNotFillTheDisk(t *testing.T) {
	d, db, _ := withDeletedRows(t, 1<<30)
	d.leaveFree(1000)
	log := *db.files.newestLog.Load()
	db.Shrink(1_000_000, 2_000_000)
	db.shrinker.running.Wait()
	require.Equal(t, log, *db.files.newestLog.Load())

	d.capacity.Store(0)
	awaitSize(t, db, 2_000_000)
}

func TestAJournalWithinItsLimitIsNotRewritten(t *testing.T) {
	_, db, _ := withDeletedRows(t, 0)
	log := *db.files.newestLog.Load()
	require.NoError(t, db.shrink(t.Context(), 1<<30))
	require.Equal(t, log, *db.files.newestLog.Load())
}
