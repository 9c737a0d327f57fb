package journal

import (
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// errClosing ends the writing of a table, for which a close would wait.
var errClosing = errors.New("the journal is being closed")

// tableFile is the one kind of file that may fail. Pebble then writes another, because the logs or older tables have its rows. So
// its bytes need not be kept for a failed sync.
type tableFile struct {
	vfs.File
	fs      *patientFS
	written int64
}

func (f *tableFile) Write(b []byte) (int, error) {
	if f.fs.closing.Load() {
		return 0, errClosing
	}
	f.fs.repeat(func() error {
		_, err := f.File.WriteAt(b, f.written)
		return err
	})
	f.written += int64(len(b))
	return len(b), nil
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
