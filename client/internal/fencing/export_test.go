package fencing

// History returns the history that the database has told last. It waits for a question that is under way.
func (f *Fences) History() string {
	f.failovers.mu.Lock()
	defer f.failovers.mu.Unlock()
	return f.failovers.history
}

// HasBeenRefused reports whether the database has not told its history when it was asked.
func (f *Fences) HasBeenRefused() bool {
	f.failovers.mu.Lock()
	defer f.failovers.mu.Unlock()
	return f.failovers.failures > 0
}

// Historian returns that of the Fencer.
func (f *Fences) Historian() Historian { return f.failovers.historian }
