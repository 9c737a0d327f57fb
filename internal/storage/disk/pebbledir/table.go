package pebbledir

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/leasecache/leasecache/internal/storage/disk"
)

// table is one of Pebble's sorted tables. Its keys are the numbers of rows.
type table struct {
	disk.File
	path string

	mu      sync.RWMutex    // shared during a read
	reader  *sstable.Reader // nil while the file is closed
	dropped bool
}

// writeTable writes and syncs a table.
func writeTable(fs vfs.FS, path string, first uint64, rows [][]byte) (*table, error) {
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	// Small syncs on the way keep the last one, and those of the Raft log on the same disk, short.
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: 1 << 20})
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), sstable.WriterOptions{
		TableFormat: sstable.TableFormatPebblev4,
		Compression: sstable.NoCompression, // clients compress what is worth it
		// A read copies and checks one block of rows, and one or two of the index.
		BlockSize: 2 << 10, IndexBlockSize: 4 << 10,
	})
	var key [8]byte
	for i := 0; i < len(rows) && err == nil; i++ {
		binary.BigEndian.PutUint64(key[:], first+uint64(i))
		err = w.Set(key[:], rows[i])
	}
	if closed := w.Close(); err == nil {
		err = closed
	}
	if err != nil {
		return nil, err
	}
	written, err := w.Metadata()
	if err != nil {
		return nil, err
	}
	return &table{File: disk.File{From: first, To: first + uint64(len(rows)), Bytes: int64(written.Size)}, path: path}, nil
}

// open opens the file. mu is held exclusively.
func (t *table) open(fs vfs.FS) error {
	file, err := fs.Open(t.path, vfs.RandomReadsOption)
	if err != nil {
		return err
	}
	if t.reader, err = newReader(file); err != nil {
		return fmt.Errorf("%s: %w", t.path, errors.Join(err, file.Close()))
	}
	return nil
}

// newReader reads the footer of a table. That has no checksum, and Pebble panics if damage makes it name another format.
func newReader(file vfs.File) (_ *sstable.Reader, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("damaged footer: %v", cause)
		}
	}()
	readable, err := sstable.NewSimpleReadable(file)
	if err != nil {
		return nil, err
	}
	return sstable.NewReader(context.Background(), readable, sstable.ReaderOptions{})
}

// close closes the file when its reads have ended.
func (t *table) close(drop bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.dropped = t.dropped || drop; t.reader != nil {
		_ = t.reader.Close() // it has only read
		t.reader = nil
	}
}

// scan visits the rows of a range. mu is held, and the file is open.
func (t *table) scan(from, to uint64, blocks *block.BufferPool, visit func(number uint64, row []byte)) error {
	it, err := t.reader.NewPointIter(context.Background(), sstable.IterOptions{
		Env:            sstable.ReadEnv{Block: block.ReadEnv{BufferPool: blocks}},
		ReaderProvider: sstable.MakeTrivialReaderProvider(t.reader),
	})
	if err != nil {
		return fmt.Errorf("%s: %w", t.path, err)
	}
	for kv := it.SeekGE(binary.BigEndian.AppendUint64(nil, from), 0); kv != nil; kv = it.Next() {
		number := binary.BigEndian.Uint64(kv.K.UserKey)
		if number < to {
			visit(number, kv.InPlaceValue())
		}
		if number+1 >= to {
			break // Next might read another block
		}
	}
	if err := it.Close(); err != nil {
		return fmt.Errorf("%s: %w", t.path, err)
	}
	return nil
}
