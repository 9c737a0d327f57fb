package owner

import "github.com/leasecache/leasecache/internal/storage/memory"

// Stage copies the next part of a large value into the store, before the command that stores it under
// the key, and reports whether there is more to copy. So that command need not copy the value under the
// bucket's lock: the store finds the copy by the memory of the value (memory.Staged).
func (w *Owner) Stage(now int64, hash uint64, v *memory.Staged) (more bool) {
	s, err := w.lock(now, hash)
	if err != nil {
		return false // the command gets the same error
	}
	defer w.unlock(s)
	if v.ID == 0 {
		v.ID = w.lastStaged.Add(1)
	}
	more = s.store.part.Stage(v, now)
	if !more {
		s.store.staged = v // only now: the gate may close and open again between two steps
	}
	return more
}

// Unstage releases the memory of a staged value after its command. It must also be called if there is no command.
func (w *Owner) Unstage(hash uint64, v *memory.Staged) {
	s := w.shardOf(hash)
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if s.store.staged == v {
		s.store.staged = nil
	}
	if !s.bucket.mu.stopped && v.ID != 0 {
		s.store.part.Unstage(v)
	}
}
