package journal

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/wal"
)

// Pebble takes an unreadable record near the end of its newest log for a write that a crash has torn, and drops the rest. It may
// also be damage to changes that were confirmed. Pebble does not tell that from the usual end, where the file has the bytes of
// an earlier log. So this file looks there for the head of a chunk of the newest log:
//
//	checksum (u32) · length (u16) · kind (9 to 12) · the log's number (u32) · how far the log was synced (u64)
const (
	atKind, atNumber, atSynced, chunkHead = 6, 7, 11, 19
	firstKind, lastKind                   = 9, 12

	blockSize = 32 << 10 // Pebble finds damage before the last block by itself
)

// EndsCleanly reports whether nothing follows the last readable record of a journal that is not open.
func (c *Config) EndsCleanly() (bool, error) {
	logs, err := wal.Scan(wal.Dir{FS: c.fs(), Dirname: c.Dir})
	if err != nil || len(logs) == 0 {
		return false, err
	}
	newest := logs[len(logs)-1]
	end, err := endOfRecords(newest)
	if errors.Is(err, io.EOF) {
		return true, nil
	}
	files, path := newest.SegmentLocation(0)
	f, err := files.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	rest := make([]byte, 2*blockSize)
	n, err := f.ReadAt(rest, end)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	for at := 0; at+chunkHead <= n; at++ {
		head := rest[at:]
		isChunk := head[atKind] >= firstKind && head[atKind] <= lastKind
		isOfLog := isChunk && binary.LittleEndian.Uint32(head[atNumber:]) == uint32(newest.Num)
		if isOfLog && binary.LittleEndian.Uint64(head[atSynced:]) <= uint64(end)+uint64(at) {
			return false, nil
		}
	}
	return true, nil
}

// endOfRecords returns the offset of the first record that cannot be read, and the reason.
func endOfRecords(log wal.LogicalLog) (int64, error) {
	r := log.OpenForRead()
	defer r.Close()
	for {
		if _, at, err := r.NextRecord(); err != nil {
			return at.Physical, err
		}
	}
}
