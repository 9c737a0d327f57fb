// Package diskbudget decides how much the journal of durable values may write to its volume.
//
// The journal is a log-structured store: replacing or deleting a row takes more disk space, and only
// a compaction gives space back. A compaction writes a new copy of the live rows before it deletes
// the old files. If writes were allowed to use the space for that copy, the journal could never
// shrink again, and would end up refusing even deletes. That space is called the reserve.
//
// Package journal measures a [Usage] and turns it into a [Budget], and package durable admits writes
// according to the Budget. This package contains only the arithmetic. All sizes are in bytes.
package diskbudget

const (
	mebibyte = 1 << 20

	// margin is the free space that is kept on top of the reserve. It is for deletes, for the writes
	// that overshoot a budget, and for the Raft log, which shares the volume.
	margin = 8 * mebibyte
	// lastMargin is the part of margin that a compaction must leave free.
	lastMargin = mebibyte

	// writeCost is how much spare space one byte of a written row can use up: a byte in the log, a byte
	// in the table that the log is flushed to, and a byte of reserve if the row is new.
	writeCost = 3
)

// MinVolume returns the smallest volume on which a journal with rowBytes of live rows keeps working.
// It covers the rows, the reserve, and enough slack that compactions do not run back to back.
func MinVolume(rowBytes int64) int64 { return 2*rowBytes + rowBytes/5 + 2*margin }

// Usage is a measurement of a journal and its volume.
type Usage struct {
	Rows  int64 // the live rows
	Free  int64 // the free space on the volume
	Files int64 // all files of the journal

	// These are parts of Files.
	Logs      int64 // the write-ahead logs, including those that are kept for reuse
	Unflushed int64 // the part of Logs that is not in a table yet
	Output    int64 // what the running compaction has written so far
	Obsolete  int64 // the tables that are about to be deleted

	Busy   bool // a flush or a compaction is running
	Paused bool // it has run out of space, and waits for its next attempt
}

// fitsCompaction reports whether a compaction that writes rowBytes would fit, once the logs have been
// flushed and deleted.
func (u Usage) fitsCompaction(rowBytes int64) bool {
	return u.Free+u.Output+u.Obsolete+u.Logs-u.Unflushed >= rowBytes+lastMargin
}

// reclaimable returns how much the spare space would at least grow by a flush and a full compaction.
func (u Usage) reclaimable() int64 {
	compacted := u.Rows + u.Rows/16 + 2*mebibyte // with the tables' indexes, the manifest and a new log
	return u.Files - u.Output + u.Unflushed - compacted
}

// Budget describes what a journal may write until its next measurement.
type Budget struct {
	// Volume is the space that is available to the journal: its own files and the free space.
	Volume int64
	// Spare is the free space beyond the reserve and the margin. It is negative if they are not intact.
	Spare int64

	// CanCompact reports whether a compaction fits on the volume. If not, none may run.
	CanCompact bool
	// CanShrink reports whether a shrink may start now. A shrink is a flush of the logs, followed by a
	// full compaction.
	CanShrink bool
	// ShouldShrink reports whether a shrink should start now, because it would reclaim more than is left
	// to spare.
	ShouldShrink bool
	// Compacting reports whether work is under way that may increase Spare.
	Compacting bool

	reserve int64
}

// Ample returns a budget without looking at the journal's files, if the volume has so much free space
// that they cannot matter. The budget's Volume and Spare are then lower bounds.
func Ample(rowBytes, free int64) (b Budget, ok bool) {
	const maxUnflushed = 128 * mebibyte
	spare := free - MinVolume(rowBytes) - maxUnflushed
	b = Budget{Volume: free, Spare: spare, CanCompact: true, CanShrink: true, reserve: rowBytes}
	return b, spare > rowBytes+maxUnflushed
}

// Next returns the budget that follows b after a new measurement.
func (b Budget) Next(u Usage) Budget {
	next := Budget{Volume: u.Free + u.Files, reserve: u.Rows}
	if u.Busy && u.fitsCompaction(b.reserve) {
		// The running compaction still copies the rows that have been deleted since it began.
		next.reserve = max(u.Rows, b.reserve)
	}
	next.Spare = u.Free + u.Output - u.Unflushed - next.reserve - margin
	next.CanCompact = u.fitsCompaction(next.reserve)
	next.Compacting = u.Obsolete > 0 || u.Busy && !u.Paused && next.CanCompact
	next.CanShrink = next.CanCompact && !u.Paused && u.Obsolete == 0 && u.Free >= u.Unflushed+lastMargin
	next.ShouldShrink = next.CanShrink && u.reclaimable() > max(next.Spare, 0)
	if next.Compacting {
		// Free and Files are not measured at the same instant, so their sum is too low if files were
		// written or deleted in between.
		next.Volume = max(next.Volume, b.Volume)
	}
	return next
}

// Writable returns how many bytes of rows may be written without touching the reserve.
func (b Budget) Writable() int64 { return b.Spare / writeCost }

// Stalled reports whether writes must wait for the running compaction.
func (b Budget) Stalled() bool { return b.Writable() <= 0 && b.Compacting }

// Overdrawn reports whether even the changes that were already accepted must wait for the running
// compaction, which would otherwise run out of space.
func (b Budget) Overdrawn() bool { return b.Spare < -margin/2 && b.Compacting }

// Exhausted reports whether writes must be refused, because there is no spare space and no compaction
// can help. What is left of the volume is then kept for deletes.
func (b Budget) Exhausted() bool { return b.Writable() <= 0 && !b.Compacting }

// Shortfall returns by how much the volume is too small for rowBytes of live rows, or 0 if it is large
// enough. It is positive if the budget is Exhausted.
func (b Budget) Shortfall(rowBytes int64) int64 {
	shortfall := max(MinVolume(rowBytes)-b.Volume, 0)
	if b.Exhausted() {
		return max(shortfall, margin-b.Spare)
	}
	return shortfall
}
