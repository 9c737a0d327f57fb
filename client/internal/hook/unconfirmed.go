package hook

import (
	"sync"
	"sync/atomic"
	"time"
)

// Unconfirmed has the writes and locks of a client's connectors that the follower has not confirmed yet.
// So a pool for reads does not miss what a pool for writes has committed.
type Unconfirmed struct {
	mu     sync.Mutex
	all    map[*Writer]time.Time
	newest atomic.Pointer[time.Time] // nil if there is none

	OpenRows atomic.Int64 // see barrier.Queue.OweForNow
}

// Writer stands for one connector. It is separate, so that a closed connector leaves no more than this behind.
type Writer struct{ of *Unconfirmed }

// NewWriter returns the writer for a connector.
func (u *Unconfirmed) NewWriter() *Writer { return &Writer{u} }

// Since reports whether anything is unconfirmed that is younger than an age.
func (u *Unconfirmed) Since(age time.Duration) bool {
	newest := u.newest.Load()
	return newest != nil && time.Since(*newest) < age
}

// FallBehind notes an unconfirmed write or lock.
func (w *Writer) FallBehind() {
	u := w.of
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.all == nil {
		u.all = make(map[*Writer]time.Time)
	}
	u.all[w] = time.Now()
	u.newest.Store(new(u.all[w]))
}

// CatchUp notes that all its writes and locks are confirmed.
func (w *Writer) CatchUp() {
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
