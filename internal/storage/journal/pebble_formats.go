package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/bits"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/wal"
)

// This file has all that the journal knows of the names and layouts of Pebble's files, which Pebble does not promise to keep.
// It describes Pebble 2.1.7, and pebble_formats_test.go fails if another version differs.

// isLogName reports whether a file is a write-ahead log.
func isLogName(name string) bool { return strings.HasSuffix(name, ".log") }

// isTableName reports whether a file is a sorted table.
func isTableName(name string) bool { return strings.HasSuffix(name, ".sst") }

// Logs and manifests consist of blocks, and a record has one chunk in each block that it touches. A log's chunk begins with:
//
//	checksum (u32) · length (u16) · kind (9 to 12) · the log's number (u32) · how far the log was synced (u64)
const (
	atKind, atNumber, atSynced, chunkHead = 6, 7, 11, 19
	firstKind, lastKind                   = 9, 12

	blockSize = 32 << 10
)

// logFile describes the readable records of a log.
type logFile struct {
	path string
	// notes has the argument of Batch.LogData, for each batch that begins with one.
	notes [][]byte
	// endsCleanly is false if a part of another record follows, which a crash has torn or which is damaged.
	endsCleanly bool
}

// readLogs returns the logs of a journal that is not open, the oldest first. Some may be obsolete.
func (c *Config) readLogs() ([]logFile, error) {
	logs, err := wal.Scan(wal.Dir{FS: c.fs(), Dirname: c.Dir})
	if err != nil {
		return nil, err
	}
	files := make([]logFile, len(logs))
	for i, log := range logs {
		if files[i], err = readLog(log); err != nil {
			return nil, err
		}
	}
	return files, nil
}

func readLog(log wal.LogicalLog) (file logFile, err error) {
	_, file.path = log.SegmentLocation(0)
	records := log.OpenForRead()
	defer records.Close()
	var batch bytes.Buffer
	for {
		next, at, err := records.NextRecord()
		if errors.Is(err, io.EOF) {
			file.endsCleanly = true
			return file, nil
		}
		if err != nil {
			hasChunk, err := hasChunkFrom(log, at.Physical)
			file.endsCleanly = !hasChunk
			return file, err
		}
		batch.Reset()
		if _, err := batch.ReadFrom(next); err != nil {
			return file, err
		}
		entries := batchrepr.Read(batch.Bytes())
		if kind, data, _, ok, _ := entries.Next(); ok && kind == pebble.InternalKeyKindLogData {
			file.notes = append(file.notes, bytes.Clone(data))
		}
	}
}

// hasChunkFrom reports whether the head of a chunk of this log lies within two blocks from an offset. Pebble does not tell such a
// remainder from the usual end of a log, where the file has zeros or the bytes of an earlier log.
func hasChunkFrom(log wal.LogicalLog, offset int64) (bool, error) {
	files, path := log.SegmentLocation(0)
	f, err := files.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	rest := make([]byte, 2*blockSize)
	n, err := f.ReadAt(rest, offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	for at := 0; at+chunkHead <= n; at++ {
		head := rest[at:]
		isChunk := head[atKind] >= firstKind && head[atKind] <= lastKind
		isOfLog := isChunk && binary.LittleEndian.Uint32(head[atNumber:]) == uint32(log.Num)
		if isOfLog && binary.LittleEndian.Uint64(head[atSynced:]) <= uint64(offset)+uint64(at) {
			return true, nil
		}
	}
	return false, nil
}

// hasHole reports whether a sound record of a manifest follows one that cannot be read. Pebble takes the first such record for
// the end of the file, but a crash can tear only the last one.
func hasHole(manifest []byte) bool {
	records := record.NewReader(bytes.NewReader(manifest), 0)
	for {
		offset := int(records.Offset())
		next, err := records.Next()
		if errors.Is(err, io.EOF) {
			return false
		}
		if err == nil {
			_, err = io.Copy(io.Discard, next)
		}
		if err != nil {
			return hasRecordAfter(manifest, offset)
		}
	}
}

// hasRecordAfter reports whether a sound record begins after the one at an offset, which may follow the padding of a block.
func hasRecordAfter(manifest []byte, offset int) bool {
	for at := offset + manifestChunkHead; at < len(manifest); at++ {
		if beginsRecord(manifest[at:]) {
			return true
		}
	}
	return false
}

// A manifest's chunk has only the first three fields of a log's chunk. Its checksum covers the kind and the data.
const (
	atLength, manifestChunkHead = 4, 7
	onlyChunk, firstChunk       = 1, 2 // the kinds that begin a record

	checksumRotation, checksumOffset = -15, 0xa282ead8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// beginsRecord reports whether b begins with the sound first chunk of a manifest's record.
func beginsRecord(b []byte) bool {
	if len(b) < manifestChunkHead || b[atKind] != onlyChunk && b[atKind] != firstChunk {
		return false
	}
	end := manifestChunkHead + int(binary.LittleEndian.Uint16(b[atLength:]))
	if end > len(b) {
		return false
	}
	sum := bits.RotateLeft32(crc32.Checksum(b[atKind:end], castagnoli), checksumRotation) + checksumOffset
	return sum == binary.LittleEndian.Uint32(b)
}
