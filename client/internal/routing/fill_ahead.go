package routing

import (
	"context"
	"sync"
	"time"
)

// FillAhead sends fills, and returns when they have left the process. So a program that exits or is frozen after its read
// leaves no lease for which others wait. Another goroutine calls replied when the items have their results.
func (rt *Router) FillAhead(ctx context.Context, fills []Item, replied func()) {
	written := make(chan struct{})
	done := make(chan struct{})
	fills[0].written = sync.OnceFunc(func() { close(written) })
	for i := range fills {
		rt.ahead.Store(string(fills[i].Request.Key), done)
	}
	go func() {
		defer close(done)
		rt.DoAll(withoutBudget(context.WithoutCancel(ctx)), ReadLane, fills, rt.config.RequestTimeout, nil)
		replied()
		for i := range fills {
			rt.ahead.CompareAndDelete(string(fills[i].Request.Key), done)
		}
	}()
	rt.awaitStep(ctx, written)
}

// AwaitFills keeps a request from overtaking the fills of some keys on other connections. That would only cost a miss.
func (rt *Router) AwaitFills(ctx context.Context, keys ...string) {
	for _, key := range keys {
		done, underWay := rt.ahead.Load(key)
		if underWay && !rt.awaitStep(ctx, done.(chan struct{})) {
			return
		}
	}
}

// awaitStep waits until step is closed, and reports whether that was in time. It leaves the caller time for the database if a node
// hangs.
func (rt *Router) awaitStep(ctx context.Context, step <-chan struct{}) bool {
	ctx, spent := Spend(ctx)
	defer spent()
	limit := rt.config.RequestTimeout
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/4)
	}
	select {
	case <-step:
		return true
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return false
}
