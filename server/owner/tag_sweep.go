package owner

import (
	"sync"

	"github.com/leasecache/leasecache/internal/storage/memory"
)

// tagSweep is the progress of a sweep over all values, which removes those that a tag bump has
// voided, so that old bumps can be forgotten (lease.TagTable). Each bump does its part of the work:
// with a full cache of small values, some dozens of them for each bump. There is no sweep before
// the memory for tags is half full.
//
// The lock is taken before a bucket's.
type tagSweep struct {
	sync.Mutex
	at   Place
	done float64 // of the whole sweep, from 0 to 1

	stopped bool // all gates are closed for good, and the table stays as it is for Save
}

// bumpTag bumps a tag in the table of this node.
func (w *Owner) bumpTag(now int64, tag []byte) {
	w.sweep.Lock()
	defer w.sweep.Unlock()
	if w.sweep.stopped {
		return
	}
	for due := w.tags.SweepDue(); w.sweep.done < due; {
		w.sweepStep(now)
	}
	if w.tags.Bump(tag) {
		w.sweep.at, w.sweep.done = Place{}, 0
	}
}

// sweepStep looks at the next few values. It does so in closed shards, too: a cancelled move opens
// them again with their values.
func (w *Owner) sweepStep(now int64) {
	b := &w.buckets[w.sweep.at.bucket]
	b.mu.Lock()
	defer b.mu.Unlock()
	var more bool
	w.sweep.at.in, more = sweepValues(b.mu.part, w.sweep.at.in, now, w.bumped)
	part := b.mu.part.Progress(w.sweep.at.in)
	if !more {
		w.sweep.at, part = Place{bucket: w.sweep.at.bucket + 1}, 0
	}
	w.sweep.done = (float64(w.sweep.at.bucket) + part) / float64(len(w.buckets))
}

// bumped reports whether a tag bump has voided a value.
func (w *Owner) bumped(_ []byte, stored memory.Item) bool {
	if len(stored.Tags) == 0 {
		return false
	}
	it := fromMemory(&stored)
	return w.tags.Void(&it)
}
