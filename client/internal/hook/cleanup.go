package hook

import (
	"context"
	"sync/atomic"
)

// Cleanup lets a loader's transaction end beside the fill of its value. The read still returns after both.
type Cleanup struct {
	pending atomic.Pointer[chan struct{}]
}

type cleanupKey struct{}

// WithCleanup returns the context for a loader. It first waits for the loader around it.
func WithCleanup(ctx context.Context) (context.Context, *Cleanup) {
	CleanupOf(ctx).Wait()
	c := new(Cleanup)
	return context.WithValue(ctx, cleanupKey{}, c), c
}

// WithoutWaiting returns the context for a question to a fence whose caller does not wait for the end of its transaction.
func WithoutWaiting(ctx context.Context) context.Context {
	return context.WithValue(ctx, cleanupKey{}, new(Cleanup))
}

// CleanupOf returns nil outside of a loader.
func CleanupOf(ctx context.Context) *Cleanup {
	c, _ := ctx.Value(cleanupKey{}).(*Cleanup)
	return c
}

// Go runs one step at a time in the background, and any other one at once.
func (c *Cleanup) Go(step func()) {
	done := make(chan struct{})
	if c == nil || !c.pending.CompareAndSwap(nil, &done) {
		step()
		return
	}
	go func() {
		defer close(done)
		defer c.pending.Store(nil)
		step()
	}()
}

// Wait also comes before a loader's next transaction, so that the loader needs no second connection.
func (c *Cleanup) Wait() {
	if c == nil {
		return
	}
	if done := c.pending.Load(); done != nil {
		<-*done
	}
}
