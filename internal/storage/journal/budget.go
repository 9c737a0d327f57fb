package journal

import (
	"errors"
	"math"
	"time"

	"github.com/leasecache/leasecache/internal/storage/diskbudget"
)

// Budget measures the volume, and returns how much the caller may write. rowBytes is about the size of
// the live rows. If space is getting short, Budget starts a compaction in the background.
//
// Call it after each mebibyte of commits. While the volume has plenty of free space, it costs one
// system call.
func (d *DB) Budget(rowBytes int64) diskbudget.Budget {
	b, isAmple := diskbudget.Ample(rowBytes, d.config.freeSpace())
	if !isAmple {
		b = d.measureBudget(rowBytes)
	}
	d.budget = b
	d.files.refusesCompaction.Store(!b.CanCompact)
	if b.ShouldShrink && d.startShrink(0) {
		b.Compacting = true
	}
	if b.Stalled() {
		if _, ok := d.stallLog.Allow(time.Now()); ok {
			d.config.Log.Warn("changes of durable keys wait for a compaction of the journal, because its disk has little free space; "+
				"enlarge the disk to avoid these pauses", "values_bytes", rowBytes, "disk_bytes", b.Volume)
		}
	}
	return b
}

// measureBudget returns the next budget for a volume whose free space is not ample.
func (d *DB) measureBudget(rowBytes int64) diskbudget.Budget {
	b := d.budget.Next(d.measure(rowBytes))
	if b.Volume < d.budget.Volume-mebibyte {
		// Some file systems, such as ext4, count a deleted file as free space only after the deletion is
		// durable. Without this sync, the end of a compaction could look like a volume that has shrunk.
		_ = d.config.syncDir() // if it fails, so will the next commit
		b = d.budget.Next(d.measure(rowBytes))
	}
	return b
}

// measure returns the current usage of the volume.
func (d *DB) measure(rowBytes int64) diskbudget.Usage {
	freeBefore := d.config.freeSpace()
	isShrinking := d.shrinker.isRunning.Load()
	m := d.db.Metrics()
	u := diskbudget.Usage{
		Rows:      rowBytes,
		Unflushed: int64(m.WAL.Size),
		Output:    m.Compact.InProgressBytes,
		Obsolete:  int64(m.Table.ObsoleteSize + m.Table.ZombieSize),
		Busy:      isShrinking || m.Compact.NumInProgress > 0 || m.Flush.NumInProgress > 0,
		Paused:    d.files.tablePause() > 0,
	}
	u.Files, u.Logs = d.config.fileSizes()
	u.Free = d.config.freeSpace()
	if u.Busy || u.Obsolete > 0 {
		// The compaction may have finished in the meantime, and its output must not count as free twice.
		u.Free = min(u.Free, freeBefore)
	}
	return u
}

// fileSizes returns the size of all files of the journal, and the size of its logs.
func (c *Config) fileSizes() (all, logs int64) {
	names, _ := c.fs().List(c.Dir) // a directory that cannot be read makes the next flush fail
	for _, name := range names {
		info, err := c.fs().Stat(c.path(name))
		if err != nil {
			continue // it has just been deleted
		}
		all += info.Size()
		if isLogName(name) {
			logs += info.Size()
		}
	}
	return all, logs
}

// freeSpace returns the free bytes on the volume. A file system that does not report them counts as
// having plenty.
func (c *Config) freeSpace() int64 {
	const plenty = math.MaxInt64 / 4 // sums of it do not overflow
	usage, err := c.fs().GetDiskUsage(c.Dir)
	if err != nil || usage.TotalBytes == 0 {
		return plenty
	}
	return int64(min(usage.AvailBytes, plenty))
}

func (c *Config) syncDir() error {
	dir, err := c.fs().OpenDir(c.Dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
