// Package memdisk is the directory of a disk tier in memory, for tests and simulations.
package memdisk

import (
	"bytes"
	"io/fs"
	"maps"
	"sync"

	"github.com/leasecache/leasecache/internal/storage/disk"
)

// Dir implements disk.Dir. The zero Dir is empty.
type Dir struct {
	mu     sync.Mutex
	sets   map[string]map[uint64][]byte
	before func(operation string) error
}

// Before sets a function that is called before each "open", "write", "prepare", "read", "scan" and "drop". It may block, and its error is
// that of the operation.
func (d *Dir) Before(f func(operation string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.before = f
}

// Rows returns the number of rows in all sets.
func (d *Dir) Rows() (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, rows := range d.sets {
		n += len(rows)
	}
	return n
}

// Clone returns a copy, as a backup would make it.
func (d *Dir) Clone() *Dir {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := &Dir{sets: make(map[string]map[uint64][]byte)}
	for name, rows := range d.sets {
		c.sets[name] = maps.Clone(rows)
	}
	return c
}

// do calls f under the lock, unless the operation fails.
func (d *Dir) do(operation string, f func()) error {
	d.mu.Lock()
	before := d.before
	d.mu.Unlock()
	if before != nil {
		if err := before(operation); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
	return nil
}

func (d *Dir) Open(former disk.Contents, name string) (disk.Files, error) {
	f := files{d, make(map[uint64][]byte)}
	err := d.do("open", func() {
		if former.Name != "" {
			f.rows = d.sets[former.Name]
		}
		d.sets = map[string]map[uint64][]byte{name: f.rows}
	})
	if f.rows == nil {
		err = fs.ErrNotExist
	}
	return f, err
}

func (d *Dir) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.sets, name)
	return nil
}

type files struct {
	d    *Dir
	rows map[uint64][]byte
}

func (f files) Write(first uint64, rows [][]byte) (size int64, err error) {
	err = f.d.do("write", func() {
		for i, row := range rows {
			f.rows[first+uint64(i)] = bytes.Clone(row)
			size += int64(len(row))
		}
	})
	return size, err
}

func (f files) Prepare(uint64) error { return f.d.do("prepare", func() {}) }

func (f files) Read(number uint64, room []byte) (row []byte, err error) {
	err = f.d.do("read", func() {
		if found, ok := f.rows[number]; ok {
			row = append(room[:0], found...)
		}
	})
	return row, err
}

func (f files) Scan(from, to uint64, visit func(uint64, []byte)) error {
	var rows [][]byte
	err := f.d.do("scan", func() {
		for number := from; number < to; number++ {
			rows = append(rows, f.rows[number])
		}
	})
	for i, row := range rows {
		visit(from+uint64(i), row)
	}
	return err
}

func (f files) Drop(from, to uint64) error {
	return f.d.do("drop", func() {
		for number := from; number < to; number++ {
			delete(f.rows, number)
		}
	})
}

func (files) Close() error { return nil }

func (files) Free() (int64, bool) { return 1 << 30, true }
