package journal

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const retryEvery = 200 * time.Millisecond

// patientFS repeats each write that fails.
type patientFS struct {
	vfs.FS
	trouble func(error)
	synced  func()
	isOpen  atomic.Bool // Open has finished
	closing atomic.Bool

	// refusesCompaction makes compactions fail, because the volume has no room for their output.
	refusesCompaction atomic.Bool
	pauseTablesUntil  atomic.Pointer[time.Time] // see tablePause

	newestLog atomic.Pointer[string] // its name, without the directory

	mu      sync.Mutex
	failing int // operations
}

func (p *patientFS) repeat(try func() error) {
	err := try()
	if err == nil {
		return
	}
	p.report(1, err)
	for err != nil {
		time.Sleep(retryEvery)
		err = try()
	}
	p.report(-1, nil)
}

func (p *patientFS) report(change int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failing += change
	if err != nil || p.failing == 0 {
		p.trouble(err)
	}
}

func (p *patientFS) open(name string, try func() (vfs.File, error)) (vfs.File, error) {
	var f vfs.File
	p.repeat(func() (err error) {
		f, err = try()
		return err
	})
	file := &patientFile{File: f, fs: p, isLog: isLogName(name)}
	if file.isLog {
		p.newestLog.Store(new(p.PathBase(name)))
		p.repeat(file.readSize)
	}
	return file, nil
}

func (p *patientFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if isTableName(name) {
		return p.createTable(name, c)
	}
	return p.open(name, func() (vfs.File, error) { return p.FS.Create(name, c) })
}

// ReuseForWrite creates a new log if the old one is gone, as it is after DB.Shrink.
func (p *patientFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	p.repeat(func() error {
		if err := p.FS.Rename(from, to); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
	return p.open(to, func() (vfs.File, error) { return p.FS.OpenReadWrite(to, c) })
}

func (p *patientFS) OpenDir(name string) (vfs.File, error) {
	return p.open(name, func() (vfs.File, error) { return p.FS.OpenDir(name) })
}

func (p *patientFS) Rename(from, to string) error {
	p.repeat(func() error { return p.FS.Rename(from, to) })
	return nil
}

// patientFile is written from its beginning to its end, or is a directory.
type patientFile struct {
	vfs.File
	fs *patientFS

	synced   int64  // bytes
	unsynced []byte // those that follow
	size     int64  // of a log, which has zeros or an earlier log after them
	isLog    bool
}

func (f *patientFile) readSize() error {
	info, err := f.Stat()
	if err == nil {
		f.size = info.Size()
	}
	return err
}

// zeros go ahead of a log. Most of its syncs then overwrite blocks, and need no commit of the file system's own journal.
var zeros [256 << 10]byte

func (f *patientFile) Write(b []byte) (int, error) {
	at := f.synced + int64(len(f.unsynced))
	f.unsynced = append(f.unsynced, b...)
	if end := at + int64(len(b)); f.isLog && end+int64(len(zeros)/4) > f.size {
		f.size = max(f.size, end)
		n, _ := f.File.WriteAt(zeros[:], f.size) // it only saves time
		f.size += int64(n)
	}
	f.fs.repeat(func() error {
		_, err := f.File.WriteAt(b, at)
		return err
	})
	return len(b), nil
}

// sync writes the bytes again after a failure. The system may have dropped them, and a second sync would succeed without them.
func (f *patientFile) sync(sync func() error) error {
	hasFailed := false
	f.fs.repeat(func() error {
		if hasFailed && len(f.unsynced) > 0 {
			if _, err := f.File.WriteAt(f.unsynced, f.synced); err != nil {
				return err
			}
		}
		hasFailed = true
		return sync()
	})
	f.fs.synced()
	if len(f.unsynced) > 0 { // several goroutines may sync a directory
		f.synced, f.unsynced = f.synced+int64(len(f.unsynced)), f.unsynced[:0]
	}
	return nil
}

func (f *patientFile) Sync() error     { return f.sync(f.File.Sync) }
func (f *patientFile) SyncData() error { return f.sync(f.File.SyncData) }

// SyncTo does nothing, because it could take the report of a failure from the next sync.
func (f *patientFile) SyncTo(int64) (fullSync bool, _ error) { return false, nil }

// Preallocate leaves its work to Write.
func (f *patientFile) Preallocate(int64, int64) error { return nil }

// Close ignores an error, for which Pebble would end the process. Pebble has synced all that it relies on.
func (f *patientFile) Close() error {
	_ = f.File.Close()
	return nil
}
