package hook

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Connector is what a client needs of a connector that caches queries through it.
type Connector interface {
	// IsBehind reports whether a read with the context must ask the database.
	IsBehind(context.Context) bool
	// ExpectUpdate prepares for the call of AwaitUpdate.
	ExpectUpdate(context.Context)
	// AwaitUpdate returns when cached queries show what an update has written through another pool. isCommitted is false if the
	// update has failed.
	AwaitUpdate(ctx context.Context, isCommitted bool)
}

// Connectors are the open connectors of a client.
type Connectors struct {
	all sync.Map // its keys are of the type Connector
}

// Add keeps a connector until its context ends.
func (c *Connectors) Add(ctx context.Context, connector Connector) {
	c.all.Store(connector, nil)
	context.AfterFunc(ctx, func() { c.all.Delete(connector) })
}

// All yields each connector.
func (c *Connectors) All(yield func(Connector) bool) {
	c.all.Range(func(connector, _ any) bool { return yield(connector.(Connector)) })
}

// AnyIsBehind reports whether a read with ctx must not use what was made from cached queries. That keeps a page from being a hit
// whenever its own queries could not be:
//
//	1: a write returns before the follower has confirmed it. 2: its program asks for a page that shows the row. 3: the markers
//	are still the old ones.
func (c *Connectors) AnyIsBehind(ctx context.Context) bool {
	for connector := range c.All {
		if connector.IsBehind(ctx) {
			return true
		}
	}
	return false
}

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
