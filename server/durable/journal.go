package durable

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/storage/diskbudget"
)

// The journal has each shard as it was in memory at some moment, whatever this node's role for it. Nothing is confirmed, to a
// client or to an owner, before the journal has it. One goroutine writes it in rounds, so all changes that arrive during one sync
// share the next.

// Disk keeps the journal. One goroutine uses it.
type Disk interface {
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(from, next []byte)
	// Commit returns when the changes since the last one are synced. After a crash, the disk has all of them or none.
	// It repeats a write that fails, and tells Store.NoteDisk. An error is final.
	Commit() error
	// Budget measures the volume, and returns how much may be written while the live rows take rowBytes.
	// It starts a compaction in the background if space is getting short.
	Budget(rowBytes int64) diskbudget.Budget
	// Shrink gives disk space back in the background if the files take more than limit bytes.
	Shrink(rowBytes, limit int64)
	Close() error
}

const (
	// hangingSweeps is how many sweeps a commit may wait without any sync returning. Counting sweeps keeps a pause of the process
	// from looking like a hang.
	hangingSweeps = 4
	// openingSweeps is that limit while the Disk opens. It first sorts all that its logs have, which takes seconds on a
	// busy machine.
	openingSweeps = 30

	reopenEvery      = time.Second
	shrinkCheckEvery = 5 * time.Second
)

var (
	errHangs   = errors.New("a sync has not returned for two seconds")
	errStopped = errors.New("the durable store has been stopped")
)

// ErrWithheld is wrapped by the error of DiskError while the node keeps a damaged journal that some shards may need.
var ErrWithheld = errors.New("the journal is damaged")

// journal is the part of a Store that writes.
type journal struct {
	used    atomic.Bool
	idle    atomic.Bool // only while no shard has a prefix
	wake    chan struct{}
	closing chan struct{} // asks for the last round
	closed  chan struct{}

	failure atomic.Pointer[error]
	opening atomic.Bool
	busy    atomic.Int32 // 0 between commits; otherwise 1 and the sweeps since the running one began, or since the last sync

	mu    sync.Mutex // the innermost lock
	dirty []*Shard
	next  chan struct{} // closed after the next round
}

func (j *journal) init() {
	j.wake, j.closing, j.closed, j.next = make(chan struct{}, 1), make(chan struct{}), make(chan struct{}), make(chan struct{})
}

// isStuck reports whether the disk takes no changes at present.
func (j *journal) isStuck() bool {
	limit := int32(hangingSweeps)
	if j.opening.Load() {
		limit = openingSweeps
	}
	return j.failure.Load() != nil || j.busy.Load() > 1+limit
}

// Files opens and removes the files of a journal. The journal's goroutine calls its methods.
type Files interface {
	// Memory returns how much an open Disk takes.
	Memory() int64
	// Open is repeated until it succeeds.
	Open() (Disk, error)
	// Discard removes the files of a closed Disk, when the last prefix has been removed. The next Open must begin empty.
	Discard()
}

// UseJournal starts the goroutine that writes the journal. Call it before the first declaration of a prefix. Later
// calls do nothing.
func (d *Store) UseJournal(files Files) {
	if d.isStopped() || d.journal.used.Swap(true) {
		return
	}
	d.each((*Shard).logLabel)
	go d.keepJournal(files)
}

// NoteDisk records the error of a write that the Disk will repeat. nil means that all such writes have succeeded.
func (d *Store) NoteDisk(err error) {
	if err == nil {
		d.journal.failure.Store(nil)
	} else {
		d.journal.failure.Store(&err)
	}
}

// NoteSync tells the Store that a sync of the Disk has returned. So a slow disk does not count as one that hangs.
func (d *Store) NoteSync() {
	for j := &d.journal; ; {
		sweeps := j.busy.Load()
		if sweeps <= 1 || j.busy.CompareAndSwap(sweeps, 1) {
			return
		}
	}
}

// DiskError returns why the journal refuses changes at present, or nil. The error is a [*SmallDiskError] if
// the disk works, but is too small for the values.
func (d *Store) DiskError() error {
	if err := d.journal.failure.Load(); err != nil {
		return *err
	}
	if d.journal.isStuck() {
		return errHangs
	}
	if shortfall := d.volume.shortfallForShare(); shortfall > 0 {
		return &SmallDiskError{Shortfall: shortfall}
	}
	return nil
}

// Sync blocks until the disk has all changes so far. It returns nil at once if no prefix is declared,
// because there are no values then, and an error if the disk has failed or the Store has been stopped.
// It needs UseJournal.
func (d *Store) Sync() error {
	j := &d.journal
	j.mu.Lock()
	done := j.next
	j.mu.Unlock()
	signal(j.wake)
	for !j.idle.Load() {
		if err := j.failure.Load(); err != nil {
			return *err
		}
		select {
		case <-done:
			return nil
		case <-d.stopped:
			return errStopped
		case <-time.After(sweepEvery):
		}
	}
	return nil
}

// AwaitJournal waits for the journal after Stop, and reports whether it has been closed with all changes. It does not
// wait for a disk that is stuck.
func (d *Store) AwaitJournal(ctx context.Context) bool {
	for j := &d.journal; j.used.Load() && !j.isStuck() && ctx.Err() == nil; {
		select {
		case <-j.closed:
			return j.failure.Load() == nil
		case <-ctx.Done():
		case <-time.After(sweepEvery):
		}
	}
	return false
}

// noteSweep counts a sweep for the running commit.
func (j *journal) noteSweep() {
	if sweeps := j.busy.Load(); sweeps > 0 {
		j.busy.CompareAndSwap(sweeps, sweeps+1)
	}
}

// keepJournal writes the journal whenever a prefix is declared, and removes it when none is. The next declaration logs
// the label of each shard again.
func (d *Store) keepJournal(files Files) {
	j := &d.journal
	defer close(j.closed)
	for d.writeJournal(files) {
		files.Discard()
		d.room.forDisk.Store(0)
		for j.idle.Load() {
			select {
			case <-j.wake:
			case <-j.closing:
				return
			}
		}
		signal(j.wake)
	}
}

// writeJournal ends when it is idle, with the first round that follows Stop, or with a final error. No later commit may leave out
// a failed one.
func (d *Store) writeJournal(files Files) (isIdle bool) {
	j := &d.journal
	d.room.forDisk.Store(files.Memory())
	signal(d.room.grown)
	disk, isOpen := d.openJournal(files)
	if !isOpen {
		return false
	}
	shrinkCheck := time.NewTicker(shrinkCheckEvery)
	defer shrinkCheck.Stop()
	w := journalWriter{disk: disk, journal: j, volume: &d.volume}
	w.measure()
	defer d.volume.forget()
	var err error
	for isLast := false; !isLast && !isIdle && err == nil; {
		j.busy.Store(0)
		select {
		case <-j.wake:
		case <-d.volume.nextCheck():
		case <-shrinkCheck.C:
			w.measure()
			disk.Shrink(d.volume.rowBytes.Load(), d.fileLimit())
		case <-j.closing:
			isLast = true
		}
		isIdle = j.idle.Load()
		if !isIdle {
			err = w.round()
		}
	}
	if err == nil {
		err = disk.Close()
	}
	d.NoteDisk(err)
	return isIdle && err == nil
}

// openJournal repeats Files.Open until it succeeds, or until Stop.
func (d *Store) openJournal(files Files) (disk Disk, isOpen bool) {
	j := &d.journal
	j.opening.Store(true)
	j.busy.Store(1)
	for {
		disk, err := files.Open()
		d.NoteDisk(err)
		if err == nil {
			j.busy.Store(0)
			j.opening.Store(false)
			return disk, true
		}
		select {
		case <-time.After(reopenEvery):
		case <-j.closing:
			return nil, false
		}
	}
}
