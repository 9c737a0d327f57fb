package pebbledir

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/leasecache/leasecache/internal/storage/disk"
)

// files is a directory with a table for each Write. The tables do not overlap, and their names count up.
type files struct {
	fs        vfs.FS
	path      string
	openFiles int
	last      int // the number in the newest name

	// mu is taken after the lock of a table. Nothing waits for the disk under it.
	mu     sync.Mutex
	tables []*table // the oldest first
	opened []*table // in the order in which their files were opened
}

const tableName = "%06d.sst"

// openFiles finds the tables that an earlier process has written, and checks their sizes.
func openFiles(path string, o Options, written []disk.File) (disk.Files, error) {
	names, err := o.FS.List(path)
	if err != nil {
		return nil, err
	}
	var numbers []int
	for _, name := range names {
		var n int
		if _, err := fmt.Sscanf(name, "%d.sst", &n); err == nil && name == fmt.Sprintf(tableName, n) {
			numbers = append(numbers, n)
		}
	}
	if len(numbers) != len(written) {
		return nil, fmt.Errorf("%s has %d tables instead of %d", path, len(numbers), len(written))
	}
	slices.Sort(numbers)
	f := &files{fs: o.FS, path: path, openFiles: o.OpenFiles}
	for i, file := range written {
		f.last = numbers[i]
		t := &table{File: file, path: f.lastPath()}
		info, err := f.fs.Stat(t.path)
		if err != nil {
			return nil, err
		}
		if info.Size() != t.Bytes {
			return nil, fmt.Errorf("%s has %d bytes instead of %d", t.path, info.Size(), t.Bytes)
		}
		f.tables = append(f.tables, t)
	}
	return f, nil
}

func (f *files) lastPath() string { return f.fs.PathJoin(f.path, fmt.Sprintf(tableName, f.last)) }

func (f *files) Write(first uint64, rows [][]byte) (int64, error) {
	f.last++
	t, err := writeTable(f.fs, f.lastPath(), first, rows)
	if err != nil {
		return 0, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tables = append(f.tables, t)
	return t.Bytes, nil
}

func (f *files) Prepare(number uint64) error {
	_, err := f.scan(number, number, nil, nil)
	return err
}

func (f *files) Read(number uint64, room []byte) (row []byte, err error) {
	room, err = f.scan(number, number+1, room, func(_ uint64, found []byte) { row = found })
	if row == nil || err != nil {
		return nil, err
	}
	return room[:copy(room, row)], nil
}

func (f *files) Scan(from, to uint64, visit func(uint64, []byte)) error {
	_, err := f.scan(from, to, nil, visit)
	return err
}

// scan is table.scan in the table that has the first row of the range.
func (f *files) scan(from, to uint64, room []byte, visit func(uint64, []byte)) ([]byte, error) {
	t := f.find(from)
	if t == nil {
		return room, nil
	}
	err := f.whileOpen(t, func() (err error) {
		room, err = t.scan(from, to, room, visit)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.path, err)
	}
	return room, nil
}

// find returns the table of a row, or nil.
func (f *files) find(number uint64) *table {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := sort.Search(len(f.tables), func(i int) bool { return f.tables[i].To > number })
	if i == len(f.tables) || f.tables[i].From > number {
		return nil
	}
	return f.tables[i]
}

// whileOpen calls read with the table locked and open, unless it was dropped.
func (f *files) whileOpen(t *table, read func() error) error {
	t.mu.RLock()
	if t.file != nil {
		defer t.mu.RUnlock()
		return read()
	}
	t.mu.RUnlock()
	defer f.closeSurplus() // without the lock of another table
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.dropped {
		return nil
	}
	if t.file == nil {
		if err := t.open(f.fs); err != nil {
			return err
		}
		f.mu.Lock()
		f.opened = append(f.opened, t)
		f.mu.Unlock()
	}
	return read()
}

// closeSurplus closes the file that was opened first, if too many are open.
func (f *files) closeSurplus() {
	f.mu.Lock()
	if len(f.opened) <= f.openFiles {
		f.mu.Unlock()
		return
	}
	t := f.opened[0]
	f.opened = f.opened[1:]
	f.mu.Unlock()
	t.close(false)
}

func (f *files) Drop(from, _ uint64) error {
	t := f.find(from)
	t.close(true)
	f.mu.Lock()
	same := func(other *table) bool { return other == t }
	f.tables, f.opened = slices.DeleteFunc(f.tables, same), slices.DeleteFunc(f.opened, same)
	f.mu.Unlock()
	return f.fs.Remove(t.path)
}

func (f *files) Free() (int64, bool) {
	usage, err := f.fs.GetDiskUsage(f.path)
	return int64(usage.AvailBytes), err == nil
}

func (f *files) Close() error {
	for _, t := range f.opened {
		t.close(false)
	}
	return syncDir(f.fs, f.path)
}

func syncDir(fs vfs.FS, path string) error {
	dir, err := fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
