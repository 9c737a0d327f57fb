package pebbledir

import (
	"encoding/binary"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/leasecache/leasecache/internal/storage/disk"
)

// table is one of Pebble's sorted tables. Its keys are the numbers of rows.
type table struct {
	disk.File
	path string

	mu      sync.RWMutex // shared during a read
	file    vfs.File     // nil while it is closed
	blocks  blocks       // nil until the first read
	dropped bool
}

const tableFormat = sstable.TableFormatPebblev4

// writeTable writes and syncs a table.
func writeTable(fs vfs.FS, path string, first uint64, rows [][]byte) (*table, error) {
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	// Small syncs on the way keep the last one, and those of the Raft log on the same disk, short.
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: 1 << 20})
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), sstable.WriterOptions{
		TableFormat: tableFormat,
		Compression: sstable.NoCompression, // clients compress what is worth it
		BlockSize:   disk.BlockBytes, IndexBlockSize: 32 << 10,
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

// open opens the file, and reads its index the first time. mu is held exclusively.
func (t *table) open(fs vfs.FS) error {
	file, err := fs.Open(t.path, vfs.RandomReadsOption)
	if err != nil {
		return err
	}
	if t.blocks == nil {
		if t.blocks, err = readBlocks(file, t.File); err != nil {
			return errors.Join(err, file.Close())
		}
	}
	t.file = overlapReads(file)
	return nil
}

// close closes the file when its reads have ended.
func (t *table) close(drop bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropped = t.dropped || drop
	if t.file != nil {
		_ = t.file.Close() // it has only read
		t.file = nil
	}
}

// scan visits the rows of a range, and returns the buffer of the last block: room if that fits. mu is held, and the file is open.
func (t *table) scan(from, to uint64, room []byte, visit func(number uint64, row []byte)) (_ []byte, err error) {
	for i, last := t.blocks.find(from-t.From), t.blocks.find(to-1-t.From); from < to && i <= last && i < len(t.blocks); i++ {
		if room, err = readBlock(t.file, t.blocks.handle(i), room); err != nil {
			return nil, err
		}
		if err := eachRow(room, from, to, visit); err != nil {
			return nil, err
		}
	}
	return room, nil
}
