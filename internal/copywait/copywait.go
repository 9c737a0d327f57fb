// Package copywait is a writer's wait until the near copies of its keys are over. The client waits in each call. The follower must go on with
// other keys meanwhile, so it collects the waits instead.
package copywait

import (
	"context"
	"sync"
	"time"
)

// Deferred collects the waits of calls that have returned without them. It is safe for concurrent use.
type Deferred struct {
	mu  sync.Mutex
	end time.Time
}

type contextKey struct{}

// Context returns a context whose calls leave their waits to d.
func (d *Deferred) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, d)
}

// End returns when the copies are over that concern any call so far. Until then, none of those calls counts as acknowledged.
func (d *Deferred) End() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.end
}

// Until waits until end, or leaves that to the Deferred of ctx. It returns the error of ctx if that ends first.
func Until(ctx context.Context, end time.Time) error {
	left := time.Until(end)
	if left <= 0 {
		return nil
	}
	if d, ok := ctx.Value(contextKey{}).(*Deferred); ok {
		d.mu.Lock()
		defer d.mu.Unlock()
		if end.After(d.end) {
			d.end = end
		}
		return nil
	}
	timer := time.NewTimer(left)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
