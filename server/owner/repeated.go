package owner

import "github.com/leasecache/leasecache/shard"

// A node repeats the removals that it could not forward; see server/internal/forward/undelivered.go. They come late, so the owner spares what it
// knows to be newer. In these methods, sent is when the client's request reached that node.

// EmptiedAfter reports whether a shard is served, and whether it has also lost all values that it had at a time.
func (w *Owner) EmptiedAfter(now, sent int64, id shard.ID) (served, emptied bool) {
	s := &w.shards[id]
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	served = s.checkGate(now) == nil
	return served, served && s.openedEmpty && s.opened > sent
}

// RepeatDelete removes a key's value, unless a plain store has replaced it since.
func (w *Caller) RepeatDelete(now, sent int64, hash uint64, key []byte) error {
	s, err := w.lockForEvents(false, now, hash, key)
	if err != nil {
		return err
	}
	defer w.unlock(s)
	w.noteRemoval(s, sent, hash)
	replaced, _ := s.bucket.changes.store(hash).changedAfter(sent, hash, w.Sender.Conn)
	if !replaced {
		w.lists.Add(key, hash)
		s.table.Delete(now, hash, key)
	}
	return nil
}

// RepeatFlush is FlushPrefix for one shard, or Flush if the prefix is empty.
func (w *Caller) RepeatFlush(now int64, id shard.ID, prefix string, rootLength int) error {
	s := &w.shards[id]
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	return w.flushShard(s, now, prefix, func(s *localShard) {
		if prefix == "" {
			s.table.Flush(now, now)
			return
		}
		s.table.FlushPrefix(now, prefix, rootLength)
		w.sweepSoon(s.bucket)
	})
}
