package durable

import (
	"slices"
	"sync/atomic"
	"time"
)

// Wait has the changes that must reach the disks of their owners and backups before a reply may leave. The zero Wait has none.
//
// Reads wait too, and so do misses and failed comparisons:
//
//	1 A stores k. 2 B reads the new value. 3 The owner dies before its backup has it. 4 B reads the old value.
type Wait []change

type change struct {
	shard  *Shard
	number uint64
}

type waiter struct {
	change uint64
	sweeps int // that it has outlasted
	then   func(ok bool)
}

// AddKey adds the last change of a key. The shard is locked.
func (w *Wait) AddKey(s *Shard, key []byte) {
	if s.safe() < s.changes {
		w.add(s, s.lastChange(key))
	}
}

// lastChange returns the number of the last change of a key. For a key without a value, that is the last deletion of any key.
func (s *Shard) lastChange(key []byte) uint64 {
	if r := s.record(key); r != nil {
		return max(r.change(), s.inherited)
	}
	return max(s.lastDeletion, s.inherited)
}

// AddShard adds all changes of a shard, which is locked.
func (w *Wait) AddShard(s *Shard) { w.add(s, s.changes) }

func (w *Wait) add(s *Shard, number uint64) {
	if number > s.safe() {
		*w = append(*w, change{s, number})
	}
}

// Then calls f at the end of the wait, perhaps at once, and under a shard's lock. f must not block. If ok is false, the changes
// may still be lost. The Wait must not be empty.
func (w Wait) Then(f func(ok bool)) {
	if len(w) > 1 {
		f = afterAll(len(w), f)
	}
	for _, c := range w {
		s := c.shard
		s.mu.Lock()
		switch {
		case c.number <= s.safe():
			f(c.number > s.lostUpTo)
		case s.lacksDisk(c.number): // the replies about cached rows must not queue behind this one
			f(false)
		default:
			s.waiters = append(s.waiters, waiter{change: c.number, then: f})
		}
		s.mu.Unlock()
	}
}

// afterAll returns a function whose last of n calls calls f.
func afterAll(n int, f func(ok bool)) func(ok bool) {
	var calls atomic.Int64
	var failed atomic.Bool
	return func(ok bool) {
		if !ok {
			failed.Store(true)
		}
		if calls.Add(1) == int64(n) {
			f(!failed.Load())
		}
	}
}

// release ends the waits that are over.
func (s *Shard) release() {
	if len(s.waiters) == 0 {
		return
	}
	safe := s.safe()
	s.waiters = slices.DeleteFunc(s.waiters, func(w waiter) bool {
		if w.change <= safe {
			w.then(w.change > s.lostUpTo)
		}
		return w.change <= safe
	})
}

// failOldWaits fails the replies that have waited too long for a stuck disk, or for a backup that the owner can neither reach nor
// replace.
func (s *Shard) failOldWaits() {
	patience := time.Duration(s.store.patience.Load())
	var younger []waiter
	for _, w := range s.waiters {
		if time.Duration(w.sweeps)*sweepEvery >= patience || s.lacksDisk(w.change) || s.lacksBackup() {
			w.then(false)
			continue
		}
		if !s.store.journal.opening.Load() { // on a slow disk, opening takes longer than a takeover
			w.sweeps++
		}
		younger = append(younger, w)
	}
	s.waiters = younger
}
