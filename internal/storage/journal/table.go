package journal

import (
	"errors"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// These errors make Pebble abandon a table, and delete what it has written of it.
var (
	errClosing = errors.New("the journal is being closed") // Close would wait for the table
	errNoRoom  = errors.New("the disk has no room for a table")
)

// pauseAfterFullDisk is how long the space of an abandoned table stays free before the next attempt.
const pauseAfterFullDisk = 2 * time.Second

// compactionCategory is the category with which Pebble creates the output of a compaction.
const compactionCategory vfs.DiskWriteCategory = "pebble-compaction"

// tableFile is the one kind of file that may fail. Pebble then writes another, because the logs or older tables have its rows. So
// its bytes need not be kept for a failed sync.
type tableFile struct {
	vfs.File
	fs           *patientFS
	isCompaction bool // the table is the output of a compaction, and not of a flush
	written      int64
}

func (p *patientFS) createTable(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f := &tableFile{fs: p, isCompaction: category == compactionCategory}
	time.Sleep(p.tablePause())
	err := f.retry(func() (err error) {
		f.File, err = p.FS.Create(name, category)
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (f *tableFile) Write(b []byte) (int, error) {
	if f.fs.closing.Load() {
		return 0, errClosing
	}
	err := f.retry(func() error {
		_, err := f.File.WriteAt(b, f.written)
		return err
	})
	if err != nil {
		return 0, err
	}
	f.written += int64(len(b))
	return len(b), nil
}

// retry calls write until it succeeds, as for all other files, except that it gives up if the disk has no
// room for the table. If it waited instead, the unfinished table would hold on to the last free space, and
// no delete could be logged.
func (f *tableFile) retry(write func() error) error {
	p, givesUp := f.fs, false
	p.repeat(func() error {
		if givesUp = f.isCompaction && p.refusesCompaction.Load(); givesUp {
			return nil
		}
		err := write()
		if givesUp = isDiskFull(err) && p.isOpen.Load(); givesUp { // Open cannot finish without its flush
			p.pauseTablesUntil.Store(new(time.Now().Add(pauseAfterFullDisk)))
			return nil
		}
		return err
	})
	if !givesUp {
		return nil
	}
	if f.written == 0 {
		time.Sleep(retryEvery) // Pebble begins again at once
	}
	return errNoRoom
}

// tablePause returns for how much longer no table is begun, because the last one has filled the disk.
func (p *patientFS) tablePause() time.Duration {
	if until := p.pauseTablesUntil.Load(); until != nil {
		return time.Until(*until)
	}
	return 0
}

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

func (f *tableFile) sync(sync func() error) error {
	if f.fs.closing.Load() {
		return errClosing
	}
	if err := sync(); err != nil {
		time.Sleep(time.Second) // Pebble begins again at once
		return err
	}
	f.fs.synced()
	return nil
}

func (f *tableFile) Sync() error     { return f.sync(f.File.Sync) }
func (f *tableFile) SyncData() error { return f.sync(f.File.SyncData) }
