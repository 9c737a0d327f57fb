package disk

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
)

// Options of a Tier. Sizes are in bytes.
type Options struct {
	Dir    Dir
	Size   int64 // of all files
	Memory int64 // for indexes, buffers and open files
	Logger *slog.Logger
}

const (
	// MinSize and MaxSize limit the size of a tier that operators can set, in bytes.
	MinSize, MaxSize = 16 << 20, 1 << 50

	readShare   = 16 // this part of Memory is left for open files and the buffers of reads
	fileShare   = 32 // a file is this part of Memory and of Size; the buffers hold four
	bytesPerRow = 20 // in an index that is half full, and in the traces
	mostRows    = 1 << 30
)

// User has the indexes of a Tier, and their locks. The Tier calls it without a lock of its own.
type User interface {
	// Prune calls Index.Prune of all indexes.
	Prune()
	// Compact calls Index.Rewrite for a row whose file is about to be dropped, if it is of any use.
	Compact(number uint64, row []byte)
}

// Tier writes and reads rows. Any fault of the disk switches it off: then no index names a row.
type Tier struct {
	dir     Dir
	log     *slog.Logger
	memory  int64
	maxRows int64
	user    User
	spare   chan []byte // see Recycle

	// The rows from floor up to next exist. Both only grow, under mu.
	floor, next atomic.Uint64
	indexed     atomic.Int64 // entries of all indexes

	// mu is taken after the lock of an index. Nothing waits for the disk under it.
	mu     sync.Mutex
	vol    *volume // nil: the tier is off
	size   int64
	closed bool
	traces []uint16 // of keys that were not admitted
	stats  Stats
}

// New returns a tier that is off until Start.
func New(o Options) *Tier {
	forRows := o.Memory - o.Memory/readShare - 4*o.Memory/fileShare
	return &Tier{
		dir: o.Dir, log: o.Logger, size: o.Size, memory: o.Memory, maxRows: min(forRows/bytesPerRow, mostRows),
		spare: make(chan []byte, 2*readers),
	}
}

// Memory returns Options.Memory; 0 for a nil Tier.
func (t *Tier) Memory() int64 {
	if t == nil {
		return 0
	}
	return t.memory
}

// Start switches the tier on, with what Close of an earlier process returned. If those rows are there, it calls
// restore, which fills the indexes. Otherwise the tier is empty, or off.
func (t *Tier) Start(user User, former Contents, restore func()) {
	t.user = user
	if n := len(former.Files); n > 0 {
		t.floor.Store(former.Files[0].From)
		t.next.Store(former.Files[n-1].To)
		err := t.switchOn(former, restore)
		if err == nil {
			return
		}
		t.log.Warn("cannot use the rows saved at the last stop; the disk tier starts empty", "error", err)
	}
	_ = t.switchOn(Contents{}, nil) // switchOff has logged it
}

var errClosed = errors.New("the node is stopping")

// switchOn begins a volume, unless there is one, and waits until its files are open.
func (t *Tier) switchOn(former Contents, restore func()) error {
	t.mu.Lock()
	if t.closed || t.vol != nil {
		t.mu.Unlock()
		return nil
	}
	v := newVolume(t, rand.Text()[:12], former.Files)
	v.reopening.Store(former.Name != "")
	t.vol, t.stats.Fault = v, nil
	t.mu.Unlock()
	opened := make(chan struct{})
	go v.run(former, opened)
	select {
	case <-opened:
		v.reopening.Store(false)
		if isClosed(v.off) {
			return v.fault
		}
		if restore != nil {
			restore()
		}
		v.notify()
		return nil
	case <-v.off:
		return v.fault
	}
}

// switchOff ends a volume. fault is nil if an operator wants that.
func (t *Tier) switchOff(v *volume, fault error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.vol != v {
		return
	}
	t.floor.Store(t.next.Load())
	t.vol, t.stats.Fault, v.fault = nil, fault, fault
	close(v.off)
	if fault != nil && !v.reopening.Load() {
		t.stats.Faults++
		t.log.Error("the disk tier is switched off, and its values are dropped; serving from memory until `leasectl disk resize` or a restart", "error", fault)
	}
}

// Resize sets the size of all files, in bytes. The oldest files beyond it are dropped soon. 0 switches the tier off
// and removes its files. Any other size switches it on again, empty; the error says why that failed.
func (t *Tier) Resize(bytes int64) error {
	t.mu.Lock()
	v, closed := t.vol, t.closed
	t.size = bytes
	t.mu.Unlock()
	if closed {
		return errClosed
	}
	t.log.Info("changing the size of the disk tier", "bytes", bytes)
	switch {
	case v == nil && bytes > 0:
		return t.switchOn(Contents{}, nil)
	case v != nil && bytes == 0:
		t.switchOff(v, nil)
	case v != nil:
		v.notify()
	}
	return nil
}

// Close writes the rows that wait, and closes the files. No row is added or dropped after it. The Contents are empty
// if the tier is off, or if the context ends first. Close may be called again.
func (t *Tier) Close(ctx context.Context) Contents {
	t.mu.Lock()
	v := t.vol
	t.closed = true
	t.mu.Unlock()
	if v == nil {
		return Contents{}
	}
	v.notify()
	select {
	case <-v.done:
	case <-v.off:
	case <-ctx.Done():
	}
	if !isClosed(v.done) {
		t.switchOff(v, fmt.Errorf("cannot close the files: %w", context.Cause(ctx)))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.vol != v {
		return Contents{}
	}
	return Contents{Name: v.name, Files: slices.Clone(v.written)}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
