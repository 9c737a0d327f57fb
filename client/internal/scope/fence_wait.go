package scope

import (
	"sync/atomic"
	"time"
)

// WaitTime is a sum of waits. It is safe for concurrent use.
type WaitTime struct{ sum atomic.Int64 }

// Add counts one wait. A thousand constant waiters overflow the sum within months, and it then begins again, as a counter does.
func (w *WaitTime) Add(d time.Duration) {
	if w.sum.Add(int64(d)) < 0 {
		w.sum.Store(0)
	}
}

// Total returns the sum.
func (w *WaitTime) Total() time.Duration { return time.Duration(w.sum.Load()) }

// NoteFenceWait tells the client that a fence has kept its loader or write function waiting for a connection.
func (s *Scope) NoteFenceWait(d time.Duration) {
	if s != nil && s.fenceWait != nil {
		s.fenceWait.Add(d)
	}
}
