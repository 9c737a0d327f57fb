package durable

import (
	"sync/atomic"
	"time"
)

// maxStall is how long writes wait for a compaction before they are refused. It is as long as they may
// wait for a disk that hangs.
const maxStall = hangingSweeps * sweepEvery

// StallError reports that a write has to wait until a journal has been compacted. Nothing was changed.
// It reads like ErrDisk and wraps it, so a caller that cannot wait may simply pass it on.
type StallError struct {
	deadline time.Time
	ended    chan struct{}
}

func (e *StallError) Error() string { return ErrDisk.Error() }
func (e *StallError) Unwrap() error { return ErrDisk }

// Wait blocks until the write should be repeated: when the stall has ended, or has lasted so long that
// the write will be refused.
func (e *StallError) Wait() {
	select {
	case <-e.ended:
	case <-time.After(time.Until(e.deadline)):
	}
}

// stall records whether writes are waiting for the compaction of one journal. The zero value is not
// stalled, and is safe for concurrent use.
type stall struct{ current atomic.Pointer[StallError] }

func (s *stall) isActive() bool { return s.current.Load() != nil }

// set begins or ends a stall. Beginning an active stall again does not extend its deadline.
func (s *stall) set(active bool) {
	switch current := s.current.Load(); {
	case active && current == nil:
		s.current.CompareAndSwap(nil, &StallError{deadline: time.Now().Add(maxStall), ended: make(chan struct{})})
	case !active && current != nil && s.current.CompareAndSwap(current, nil):
		close(current.ended)
	}
}

// err returns the error for a write: nil without a stall, a *StallError during its first maxStall, and
// ErrDisk after that.
func (s *stall) err() error {
	switch current := s.current.Load(); {
	case current == nil:
		return nil
	case time.Now().Before(current.deadline):
		return current
	}
	return ErrDisk
}
