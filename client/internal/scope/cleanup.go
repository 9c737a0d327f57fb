package scope

import "sync/atomic"

// cleanup is closed at the end of the step that is under way.
type cleanup = atomic.Pointer[chan struct{}]

// CleanUp lets a loader's transaction end beside the fill of its value. It runs one step at a time in the background, and any
// other one at once. The read still returns after both.
func (s *Scope) CleanUp(step func()) {
	done := make(chan struct{})
	if s == nil || s.cleanup == nil || !s.cleanup.CompareAndSwap(nil, &done) {
		step()
		return
	}
	go func() {
		defer close(done)
		defer s.cleanup.Store(nil)
		step()
	}()
}

// AwaitCleanup waits until the scope's last transaction has given its connection back. It also runs before a loader's next transaction
// and a nested loader, so that they need no second connection.
func (s *Scope) AwaitCleanup() {
	if s == nil || s.cleanup == nil {
		return
	}
	if done := s.cleanup.Load(); done != nil {
		<-*done
	}
}
