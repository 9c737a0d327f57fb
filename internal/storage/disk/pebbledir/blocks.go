package pebbledir

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"sync"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/rowblk"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/leasecache/leasecache/internal/storage/disk"
)

// blocks is the index of a table, in memory. With it a row costs one read; Pebble's iterator would make three. The blocks of
// rows follow each other from the beginning of the file.
type blocks []blockEnd

// blockEnd has the numbers of bytes and of rows in a table, up to the end of a block.
type blockEnd struct{ bytes, rows uint32 }

var errLayout = errors.New("the table has an unknown layout")

// keptOpen is a file that Pebble's reader does not close.
type keptOpen struct{ vfs.File }

func (keptOpen) Close() error { return nil }

// readBlocks reads the index of a table.
func readBlocks(file vfs.File, of disk.File) (list blocks, err error) {
	// The footer has no checksum, and Pebble panics if damage makes it name another format.
	defer func() {
		if cause := recover(); cause != nil {
			list, err = nil, fmt.Errorf("damaged footer: %v", cause)
		}
	}()
	const indexShare = 64                                                // of the file at most, at its end
	_ = file.Prefetch(of.Bytes-of.Bytes/indexShare, of.Bytes/indexShare) // without it, there are more reads
	readable, err := sstable.NewSimpleReadable(keptOpen{file})
	if err != nil {
		return nil, err
	}
	reader, err := sstable.NewReader(context.Background(), readable, sstable.ReaderOptions{})
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	layout, err := reader.Layout()
	if err != nil {
		return nil, err
	}
	if layout.Format != tableFormat {
		return nil, errLayout
	}
	list = make(blocks, 0, len(layout.Data))
	var data []byte
	for _, h := range layout.Index {
		if data, err = readBlock(file, h, data); err != nil {
			return nil, err
		}
		if list, err = list.appendIndex(data, of); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// appendIndex appends the entries of one block of Pebble's index.
func (b blocks) appendIndex(data []byte, of disk.File) (blocks, error) {
	var it rowblk.IndexIter
	if err := it.Init(sstable.DefaultComparer, data, block.NoTransforms); err != nil {
		return nil, err
	}
	for more := it.First(); more; more = it.Next() {
		h, err := it.BlockHandleWithProperties()
		if err != nil {
			return nil, err
		}
		if h.Offset != b.offset(len(b)) {
			return nil, errLayout
		}
		b = append(b, blockEnd{
			bytes: uint32(h.Offset + h.Length + block.TrailerLen),
			rows:  uint32(min(numberAbove(it.Separator()), of.To) - of.From),
		})
	}
	return b, nil
}

// numberAbove returns the least number whose key is greater than a separator, which may be shorter than a key.
func numberAbove(separator []byte) uint64 {
	var key [8]byte
	if copy(key[:], separator) < len(key) {
		return binary.BigEndian.Uint64(key[:])
	}
	return binary.BigEndian.Uint64(key[:]) + 1
}

// offset returns where a block begins.
func (b blocks) offset(i int) uint64 {
	if i == 0 {
		return 0
	}
	return uint64(b[i-1].bytes)
}

func (b blocks) handle(i int) block.Handle {
	return block.Handle{Offset: b.offset(i), Length: uint64(b[i].bytes) - b.offset(i) - block.TrailerLen}
}

// find returns the block of the table's row at a place, counted from 0; len(b) if there is none.
func (b blocks) find(place uint64) int {
	return sort.Search(len(b), func(i int) bool { return uint64(b[i].rows) > place })
}

// readBlock returns a block whose checksum is right, in room if it fits.
func readBlock(file io.ReaderAt, h block.Handle, room []byte) ([]byte, error) {
	size := int(h.Length) + block.TrailerLen
	data := slices.Grow(room[:0], size)[:size]
	if n, err := file.ReadAt(data, int64(h.Offset)); n < size {
		return nil, err
	}
	return data[:h.Length], block.ValidateChecksum(block.ChecksumTypeCRC32c, data, h)
}

var iterators = sync.Pool{New: func() any { return new(rowblk.Iter) }}

// eachRow visits the rows of a block that are in a range.
func eachRow(data []byte, from, to uint64, visit func(number uint64, row []byte)) error {
	it := iterators.Get().(*rowblk.Iter)
	defer iterators.Put(it)
	if err := it.Init(bytes.Compare, nil, nil, data, block.NoTransforms); err != nil {
		return err
	}
	it.SetHasValuePrefix(true)
	for kv := it.First(); kv != nil; kv = it.Next() {
		number := binary.BigEndian.Uint64(kv.K.UserKey)
		if number >= to {
			break
		}
		if number >= from {
			visit(number, kv.InPlaceValue())
		}
	}
	return nil
}
