package disk

import (
	"bytes"
	"errors"
	"fmt"
	"time"
)

const (
	// readers is how many reads the disk gets at once.
	readers = 16

	// The tier is switched off after so many slow reads in a row. A pause of the process makes at most
	// one of each reader slow.
	slowRead     = 100 * time.Millisecond
	maxSlowReads = 2 * readers
)

var (
	errSlowReads = fmt.Errorf("the disk is too slow: %d reads in a row have taken more than %v", maxSlowReads, slowRead)
	errMissing   = errors.New("it is missing from the files")
)

// read is the request for one row, and its result.
type read struct {
	place  int
	number uint64
	row    []byte
	done   chan<- read
}

// Read returns copies of rows, by the place of their numbers. It waits for the disk, at most for limit. A row is nil if
// it was dropped, or could not be read in time.
func (t *Tier) Read(numbers []uint64, limit time.Duration) [][]byte {
	rows := make([][]byte, len(numbers))
	done := make(chan read, len(numbers))
	var unsent []read
	t.mu.Lock()
	v := t.vol
	if v == nil || t.closed {
		t.mu.Unlock()
		return rows
	}
	t.stats.Reads += uint64(len(numbers))
	for i, number := range numbers {
		if rows[i] = bytes.Clone(v.buffered(number)); rows[i] == nil {
			unsent = append(unsent, read{place: i, number: number, done: done})
		}
	}
	t.mu.Unlock()

	timer := time.NewTimer(limit)
	defer timer.Stop()
	for missing := len(unsent); missing > 0; {
		var queue chan<- read
		var next read
		if len(unsent) > 0 {
			queue, next = v.reads, unsent[0]
		}
		select {
		case queue <- next:
			unsent = unsent[1:]
		case r := <-done:
			rows[r.place] = r.row
			missing--
		case <-v.off:
			return rows
		case <-v.done:
			return rows
		case <-timer.C:
			t.mu.Lock()
			t.stats.Timeouts += uint64(missing)
			t.mu.Unlock()
			return rows
		}
	}
	return rows
}

// Recycle takes back a row of Read that is not used any more, so that the next read leaves no garbage.
func (t *Tier) Recycle(row []byte) {
	const longest = 16 << 10
	if row != nil && cap(row) <= longest {
		select {
		case t.spare <- row:
		default:
		}
	}
}

// RowsIn returns how many rows of the average size fit into so many bytes; at least one.
func (t *Tier) RowsIn(bytes int) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.vol
	if v == nil {
		return 1
	}
	all := v.bytes + int64(len(v.filling.data)+len(v.writing.data)) + 1
	return max(1, int(int64(t.next.Load()-t.floor.Load())*int64(bytes)/all))
}

// buffered returns a row that is not in a file yet, or nil. Tier.mu is held.
func (v *volume) buffered(number uint64) []byte {
	if row := v.filling.row(number); row != nil {
		return row
	}
	return v.writing.row(number)
}

func (v *volume) serveReads(stop <-chan struct{}) {
	for {
		select {
		case r := <-v.reads:
			r.row = v.read(r.number)
			r.done <- r
		case <-stop:
			return
		}
	}
}

func (v *volume) read(number uint64) (row []byte) {
	var room []byte
	select {
	case room = <-v.t.spare:
	default:
	}
	began := time.Now()
	if !v.do("read a row", func() (err error) {
		if row, err = v.files.Read(number, room); row == nil && err == nil && number >= v.t.floor.Load() {
			return errMissing
		}
		return err
	}) {
		return nil
	}
	if time.Since(began) < slowRead {
		v.slowReads.Store(0)
	} else if v.slowReads.Add(1) >= maxSlowReads {
		v.fail(errSlowReads)
	}
	return row
}
