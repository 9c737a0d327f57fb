package owner

// ValueViewer receives a value under the key's lock. It must not keep any part of it.
type ValueViewer interface {
	ViewValue(flags uint32, value []byte)
}

// PlainHit is the short way for most reads. If no rule concerns the key, and its value is in memory without tags or marks,
// Get and Lease would both return that value: PlainHit shows it to v, and returns true. Otherwise it has done nothing, and
// they must decide.
func (w *Owner) PlainHit(now int64, hash uint64, key []byte, v ValueViewer) bool {
	s := w.shardOf(hash)
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	since, plain := s.table.Plain(now, key)
	if !plain || s.checkGate(now) != nil {
		return false
	}
	value, flags, ok := s.bucket.mu.part.GetPlain(hash, key, now, uint64(since))
	if ok {
		v.ViewValue(flags, value)
	}
	return ok
}
