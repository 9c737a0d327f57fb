package plain

import (
	"sync/atomic"
	"time"
)

// Locks counts the locks that a client may hold, so that it can wait for their releases before it closes.
type Locks struct {
	held   atomic.Int64
	closed atomic.Bool
}

// Begin counts an attempt to take a lock, so that Close waits for it. It returns false if the client is closing; otherwise End must
// follow.
func (l *Locks) Begin() bool {
	l.held.Add(1)
	if l.closed.Load() {
		l.End()
		return false
	}
	return true
}

// End says that the lock is free, or has another holder.
func (l *Locks) End() { l.held.Add(-1) }

// Closed reports whether Close was called.
func (l *Locks) Closed() bool { return l.closed.Load() }

// Close waits for all releases, at most for limit.
func (l *Locks) Close(limit time.Duration) {
	l.closed.Store(true)
	for began := time.Now(); l.held.Load() > 0 && time.Since(began) < limit; {
		time.Sleep(2 * time.Millisecond)
	}
}
