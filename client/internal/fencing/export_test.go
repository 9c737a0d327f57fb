package fencing

// Sign returns the sign that the database has told last. It waits for a probe that is taking its answer.
func (f *Fences) Sign() uint64 {
	f.history.mu.Lock()
	defer f.history.mu.Unlock()
	return f.history.sign.Load()
}
