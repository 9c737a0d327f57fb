package barrier

import (
	"sync"
	"sync/atomic"
	"time"
)

// unconfirmed has the writes and locks of a client's connectors that the follower has not confirmed yet.
// So a pool for reads does not miss what a pool for writes has committed.
type unconfirmed struct {
	mu     sync.Mutex
	all    map[*writer]time.Time
	newest atomic.Pointer[time.Time] // nil if there is none

	openRows atomic.Int64 // see Queue.OweForNow
}

// writer stands for one connector. It is separate, so that a closed connector leaves no more than this behind.
type writer struct{ of *unconfirmed }

// newWriter returns the writer for a connector.
func (u *unconfirmed) newWriter() *writer { return &writer{u} }

// since reports whether anything is unconfirmed that is younger than an age.
func (u *unconfirmed) since(age time.Duration) bool {
	newest := u.newest.Load()
	return newest != nil && time.Since(*newest) < age
}

// fallBehind notes an unconfirmed write or lock.
func (w *writer) fallBehind() {
	u := w.of
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.all == nil {
		u.all = make(map[*writer]time.Time)
	}
	u.all[w] = time.Now()
	u.newest.Store(new(u.all[w]))
}

// catchUp notes that all its writes and locks are confirmed.
func (w *writer) catchUp() {
	u := w.of
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.all, w)
	var newest *time.Time
	for _, at := range u.all {
		if newest == nil || at.After(*newest) {
			newest = &at
		}
	}
	u.newest.Store(newest)
}
