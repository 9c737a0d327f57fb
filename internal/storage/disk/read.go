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

// request is one call of BeginRead. Tier.mu guards it.
type request struct {
	numbers []uint64
	rows    [][]byte
	next    int // the first place that no reader has taken
	missing int // rows to wait for; 0 once the request has ended
	timer   *time.Timer
	done    func(rows [][]byte)
}

// Read returns copies of rows, by the place of their numbers. It waits for the disk, at most for limit. A row is nil if
// it was dropped, or could not be read in time.
func (t *Tier) Read(numbers []uint64, limit time.Duration) [][]byte {
	result := make(chan [][]byte, 1)
	t.BeginRead(numbers, limit, func(rows [][]byte) { result <- rows })
	return <-result
}

// BeginRead is Read without waiting. It calls done once, perhaps before it returns. done must not block, and numbers must not change
// until then.
func (t *Tier) BeginRead(numbers []uint64, limit time.Duration, done func(rows [][]byte)) {
	r := &request{numbers: numbers, rows: make([][]byte, len(numbers)), done: done}
	if !t.enqueue(r, limit) {
		done(r.rows)
	}
}

// enqueue copies the rows that are not in a file yet. It returns true if the readers have to get others.
func (t *Tier) enqueue(r *request, limit time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := t.vol
	if v == nil || t.closed {
		return false
	}
	t.stats.Reads += uint64(len(r.numbers))
	for i, number := range r.numbers {
		r.rows[i] = bytes.Clone(v.buffered(number))
		if r.rows[i] == nil {
			r.missing++
		}
	}
	if r.missing == 0 {
		return false
	}
	r.timer = time.AfterFunc(limit, func() { t.expire(r) })
	v.queue = append(v.queue, r)
	v.queued.Signal()
	return true
}

func (t *Tier) expire(r *request) {
	t.mu.Lock()
	missing := r.missing
	t.stats.Timeouts += uint64(missing)
	r.missing = 0
	t.mu.Unlock()
	if missing > 0 {
		r.done(r.rows)
	}
}

// Recycle returns the buffer of a row from Read that is not used any more, so that the next read leaves no garbage.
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

// serveReads is the life of a reader.
func (v *volume) serveReads() {
	for {
		r, place, number := v.nextRead()
		if r == nil {
			return
		}
		var row []byte
		if !isClosed(v.off) {
			row = v.read(number)
		}
		v.t.mu.Lock()
		last := r.missing == 1
		if r.missing > 0 {
			r.rows[place] = row
			r.missing--
		}
		v.t.mu.Unlock()
		if last {
			r.timer.Stop()
			r.done(r.rows)
		}
	}
}

// nextRead waits for a row to read, and returns nil after the last one. Requests take turns, so that a long one does
// not delay the others.
func (v *volume) nextRead() (r *request, place int, number uint64) {
	v.t.mu.Lock()
	defer v.t.mu.Unlock()
	for {
		for len(v.queue) == 0 {
			if v.readsEnded {
				return nil, 0, 0
			}
			v.queued.Wait()
		}
		r, v.queue[0] = v.queue[0], nil
		v.queue = v.queue[1:]
		if r.missing == 0 {
			continue // it has expired
		}
		for r.next < len(r.rows) && r.rows[r.next] != nil {
			r.next++
		}
		place = r.next
		if place == len(r.rows) {
			continue // the others were in the buffer
		}
		r.next++
		if r.next < len(r.rows) {
			v.queue = append(v.queue, r)
			v.queued.Signal()
		}
		return r, place, r.numbers[place]
	}
}

// endReads lets the readers end when no request is left.
func (v *volume) endReads() {
	v.t.mu.Lock()
	defer v.t.mu.Unlock()
	v.readsEnded = true
	v.queued.Broadcast()
}

func (v *volume) read(number uint64) (row []byte) {
	var room []byte
	select {
	case room = <-v.t.spare:
	default:
	}
	var began time.Time
	if !v.do("read a row", func() (err error) {
		if err := v.files.Prepare(number); err != nil {
			return err
		}
		began = time.Now() // after a restart, nearly every read is the first of its file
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
