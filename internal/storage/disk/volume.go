package disk

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// hangLimit is how long one operation on the files may take before the tier is switched off.
const hangLimit = 20 * time.Second

var errHangs = fmt.Errorf("the disk is too slow: an operation has taken more than %v", hangLimit)

// volume is a tier from being switched on until it is off or closed: a set of files, one goroutine that writes
// them, and some that read. Nothing waits for these goroutines once it is off, as the disk may hang.
type volume struct {
	t     *Tier
	name  string
	files Files
	wake  chan struct{}
	off   chan struct{}
	fault error         // set before off is closed
	done  chan struct{} // closed after the files

	slowReads   atomic.Int32 // in a row
	reopening   atomic.Bool  // after a fault, Start tries an empty volume
	checkedSize int64        // by checkRoom
	unpruned    int64        // rows that were dropped since the last Prune

	// Guarded by Tier.mu. Only the writing goroutine changes all but filling.
	written          []File
	bytes            int64
	writing, filling buffer

	// Guarded by Tier.mu.
	queue      []*request // with rows that no reader has taken
	queued     sync.Cond
	readsEnded bool
}

func newVolume(t *Tier, name string, written []File) *volume {
	v := &volume{
		t: t, name: name, written: written, filling: buffer{first: t.next.Load()},
		wake: make(chan struct{}, 1), off: make(chan struct{}), done: make(chan struct{}),
	}
	v.queued.L = &t.mu
	for _, f := range written {
		v.bytes += f.Bytes
	}
	return v
}

func (v *volume) notify() {
	select {
	case v.wake <- struct{}{}:
	default:
	}
}

func (v *volume) fail(err error) { v.t.switchOff(v, err) }

// do performs an operation on the files. An error, or one that hangs, switches the tier off.
func (v *volume) do(what string, operation func() error) (ok bool) {
	defer time.AfterFunc(hangLimit, func() { v.fail(errHangs) }).Stop()
	err := operation()
	if err != nil {
		v.fail(fmt.Errorf("cannot %s: %w", what, err))
	}
	return err == nil
}

// run is the life of the volume.
func (v *volume) run(former Contents, opened chan<- struct{}) {
	defer close(v.done)
	if v.do("open the files", func() (err error) {
		v.files, err = v.t.dir.Open(former, v.name)
		return err
	}) {
		close(opened)
		var reading sync.WaitGroup
		for range readers {
			reading.Go(v.serveReads)
		}
		v.writeUntilEnd()
		v.endReads()
		reading.Wait()
		v.do("close the files", v.files.Close)
	}
	if isClosed(v.off) {
		v.t.user.Prune()
		if err := v.t.dir.Remove(v.name); err != nil {
			v.t.log.Warn("cannot remove the files of the disk tier; the next start retries", "error", err)
		}
	}
}

func (v *volume) writeUntilEnd() {
	for {
		select {
		case <-v.wake:
		case <-v.off:
			return
		}
		if closed := v.writeFile(); closed {
			return
		}
		for !isClosed(v.off) && v.dropFile() {
		}
		v.checkRoom()
	}
}

// checkRoom warns once of each size that does not fit on the disk.
func (v *volume) checkRoom() {
	if size := v.t.Stats().Size; size != v.checkedSize {
		v.checkedSize = size
		if free, ok := v.files.Free(); ok && v.bytes+free < size {
			v.t.log.Warn("the disk has less free space than the size of the disk tier; the tier will be switched off if the disk fills up", "size", size, "room", v.bytes+free)
		}
	}
}

// writeFile writes the rows that wait, if they are enough for a file or the tier is closed.
func (v *volume) writeFile() (closed bool) {
	t := v.t
	t.mu.Lock()
	closed = t.closed
	if t.vol != v || len(v.filling.ends) == 0 || len(v.filling.data) < t.fileBytes() && !closed {
		t.mu.Unlock()
		return closed
	}
	v.writing, v.filling = v.filling, buffer{first: t.next.Load(), data: v.writing.data[:0], ends: v.writing.ends[:0]}
	f := File{From: v.writing.first, To: v.filling.first}
	t.mu.Unlock()

	rows := make([][]byte, f.To-f.From)
	for i := range rows {
		rows[i] = v.writing.row(f.From + uint64(i))
	}
	if !v.do("write a file", func() (err error) {
		f.Bytes, err = v.files.Write(f.From, rows)
		return err
	}) {
		return closed
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	v.written, v.bytes, v.writing.ends = append(v.written, f), v.bytes+f.Bytes, v.writing.ends[:0]
	t.stats.Writes += uint64(len(rows))
	t.stats.WrittenBytes += uint64(f.Bytes)
	return closed
}

// dropFile drops the oldest file if the next one would not fit, if the indexes are too large, or if they are empty.
//
// If more than half of all rows are void, its valid rows are written again, because a few keys that change often
// would otherwise push out all others. So on average a row is written at most twice.
func (v *volume) dropFile() (dropped bool) {
	t := v.t
	t.mu.Lock()
	indexed, rows := t.indexed.Load(), int64(t.next.Load()-t.floor.Load())
	tooLarge, tooMany := v.bytes+int64(t.fileBytes()) > t.size, indexed > t.maxRows || rows > 2*mostRows
	tooLarge = tooLarge || indexed > t.rowLimit() // the blocks take too much memory, those of void rows too
	if t.closed || len(v.written) == 0 || !tooLarge && !tooMany && indexed > 0 {
		t.mu.Unlock()
		return false
	}
	f := v.written[0]
	compact := !tooMany && indexed > 0 && t.mostlyVoid()
	if compact {
		t.stats.Compactions++
	}
	t.mu.Unlock()

	if compact && !v.do("compact a file", func() error { return v.files.Scan(f.From, f.To, t.user.Compact) }) {
		return false
	}
	t.mu.Lock()
	t.floor.Store(max(f.To, t.floor.Load()))
	v.written, v.bytes = v.written[1:], v.bytes-f.Bytes
	t.mu.Unlock()
	// A Prune looks at all entries, so it waits for a part of them to be dropped.
	v.unpruned += int64(f.To - f.From)
	if v.unpruned > indexed/32 {
		v.unpruned = 0
		t.user.Prune()
	}
	dropped = v.do("drop a file", func() error { return v.files.Drop(f.From, f.To) })
	if compact && v.bytes > t.Stats().Size/4*5 {
		v.writeFile() // the tier was made smaller, and the rows of many files would overflow the buffer
	}
	return dropped
}
