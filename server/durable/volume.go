package durable

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/storage/diskbudget"
	"github.com/leasecache/leasecache/protocol"
)

// The journal must never use the disk space that its next compaction needs; see package diskbudget.
// Writes are therefore checked before they change a value. As space gets shorter:
//
//  1. They wait while a compaction makes room, and fail with ErrDisk if that takes too long.
//  2. If the volume is too small for the live values, only writes that make a value grow are refused.
//  3. If another program has taken even the space for a compaction, all writes are refused.
//
// Deletes are not checked. An owner applies the same rules to the disk of its backup, whose state it
// learns from the replies to its batches.

const (
	mebibyte = 1 << 20

	// The journal measures its volume this often while writes are waiting, and while they are refused.
	stalledCheckEvery = 10 * time.Millisecond
	refusedCheckEvery = 250 * time.Millisecond

	// shareRememberedFor is how long a node stays without shards after its disk was too small for them.
	// Then it tries again, because values may have been deleted on the other nodes.
	shareRememberedFor = time.Hour
)

// SmallDiskError reports that a disk is too small for the durable values.
type SmallDiskError struct {
	Shortfall int64  // the missing bytes
	Backup    string // the node with that disk if it is a shard's backup, or "" for this node
}

func (e *SmallDiskError) Error() string {
	missing := (e.Shortfall + mebibyte - 1) / mebibyte
	if e.Backup != "" { // its replies carry only the order of magnitude
		return fmt.Sprintf("the disk of the backup %s is too small, by up to %d MiB", e.Backup, missing)
	}
	return fmt.Sprintf("the disk is too small, by %d MiB", missing)
}

// Unwrap returns ErrDisk, because the client's write was refused for the sake of a disk.
func (e *SmallDiskError) Unwrap() error { return ErrDisk }

// refusal returns the error for a client whose write is refused because of e.
func (e *SmallDiskError) refusal() error {
	return fmt.Errorf("%s%w; nothing was changed", protocol.TextDurableSmallDisk, e)
}

// volume tracks the disk space of a Store's journal. It is safe for concurrent use.
type volume struct {
	rowBytes atomic.Int64 // the size of the live rows, including backups
	budget   atomic.Pointer[diskbudget.Budget]

	// accepted counts the bytes of all rows that were ever queued for the journal. Writes stall when it
	// reaches limit, which the journal raises with each new budget.
	accepted, limit atomic.Int64
	stall           stall
	wakeJournal     chan struct{}

	// share is the size of the rows that this node would hold if it had not handed shards over for lack
	// of disk space. It counts until shareExpires, and is 0 if there was no such handover.
	share        atomic.Int64
	shareExpires atomic.Pointer[time.Time]
}

func (v *volume) init(wakeJournal chan struct{}) {
	v.wakeJournal = wakeJournal
	v.forget()
}

// forget removes all limits, for a Store whose journal is not open.
func (v *volume) forget() {
	const plenty = math.MaxInt64 / 2
	v.share.Store(0)
	v.setBudget(diskbudget.Budget{Volume: plenty, Spare: plenty}, v.accepted.Load())
}

// setBudget installs a new budget. committed is the part of v.accepted that was on the disk when the
// budget was measured.
func (v *volume) setBudget(b diskbudget.Budget, committed int64) {
	limit := committed + b.Writable()
	v.budget.Store(&b)
	v.limit.Store(limit)
	v.stall.set(v.accepted.Load() >= limit && !b.Exhausted())
}

// accept charges a row that the journal will write to the budget.
func (v *volume) accept(rowSize int64) {
	if v.accepted.Add(rowSize) >= v.limit.Load() {
		v.stall.set(true)
		signal(v.wakeJournal)
	}
}

// deleteRow records that a value was deleted or has expired, as opposed to being handed over.
func (v *volume) deleteRow(rowSize int64) {
	v.rowBytes.Add(-rowSize)
	if v.share.Load() > 0 {
		v.share.Add(-rowSize)
	}
}

// isLimiting reports whether writes are waiting or being refused for lack of spare space.
func (v *volume) isLimiting() bool { return v.stall.isActive() || v.shortfallForShare() > 0 }

// nextCheck returns a channel that fires when the journal should measure the volume even without a
// commit, or nil if nobody is waiting for that.
func (v *volume) nextCheck() <-chan time.Time {
	switch {
	case v.stall.isActive():
		return time.After(stalledCheckEvery)
	case v.isLimiting():
		return time.After(refusedCheckEvery)
	}
	return nil
}

// shortfall returns by how many bytes the volume is too small for the live rows, or 0.
func (v *volume) shortfall() int64 { return v.budget.Load().Shortfall(v.rowBytes.Load()) }

// shortfallForShare is like shortfall, but includes the shards that this node has handed over because of
// its disk. Without them, the emptied disk would look large enough, and the node would take the shards
// back, only to hand them over again.
func (v *volume) shortfallForShare() int64 {
	return v.budget.Load().Shortfall(max(v.rowBytes.Load(), v.rememberedShare()))
}

func (v *volume) rememberedShare() int64 {
	if share := v.share.Load(); share > 0 && time.Now().Before(*v.shareExpires.Load()) {
		return share
	}
	return 0
}

// rememberShare records the current size of the rows if the volume is too small for them. Call it before
// the values of a shard are dropped.
func (v *volume) rememberShare() {
	if v.shortfall() == 0 {
		return
	}
	// Growth stopped right at the volume's limit. The extra eighth keeps small changes of the free
	// space from bringing the shards back.
	rows := v.rowBytes.Load()
	share := max(rows+rows/8, v.rememberedShare())
	v.shareExpires.Store(new(time.Now().Add(shareRememberedFor)))
	v.share.Store(share)
}

// AdmitWrite is AdmitChange for a command that may store a value or change its expiry, and so needs disk
// space. If the error is a [*StallError], the caller may wait and then repeat the command.
func (s *Shard) AdmitWrite() error {
	if err := s.AdmitChange(); err != nil {
		return err
	}
	return s.admitToDisks()
}

// admitToDisks returns an error if this node or the shard's backup has no spare disk space at present.
func (s *Shard) admitToDisks() error {
	if err := s.checkDiskSpace(false); err != nil {
		return err
	}
	if err := s.store.volume.stall.err(); err != nil {
		return err
	}
	for _, f := range s.feeds {
		if err := f.link.stall.err(); err != nil && f.awaited {
			return err
		}
	}
	return nil
}

// checkDiskSpace returns an error if the disk of this node or of the shard's backup is too small for a
// write. grows says whether the write makes the live rows larger.
func (s *Shard) checkDiskSpace(grows bool) error {
	if v := &s.store.volume; grows || v.budget.Load().Exhausted() {
		if shortfall := v.shortfall(); shortfall > 0 {
			return (&SmallDiskError{Shortfall: shortfall}).refusal()
		}
	}
	for _, f := range s.feeds {
		if shortfall := f.link.shortfall.Load(); shortfall > 0 && f.awaited && (grows || f.link.exhausted.Load()) {
			return (&SmallDiskError{Shortfall: shortfall, Backup: f.link.node}).refusal()
		}
	}
	return nil
}
