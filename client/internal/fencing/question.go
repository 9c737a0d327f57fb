package fencing

import (
	"context"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/nap"
)

// A question schedules one of the checks that a client makes in its database: whether the fence is installed, which database it is,
// or which history that has. It runs one attempt at a time, in the background. An attempt outlives the caller that began it, so
// it gets its answer even if all callers have short deadlines.
type question struct {
	// grace is how long Close lets an attempt go on, before it cancels the attempt.
	grace time.Duration

	mu      sync.Mutex
	running *attempt // nil between two attempts
}

// An attempt is one run of a question.
type attempt struct {
	of     *question
	began  time.Time
	cancel context.CancelFunc
	done   chan struct{} // closed by end
}

// begin runs ask in the background, for at most limit, and with the values of a caller's context. If an attempt is under way,
// begin returns that one, and isNew is false. After Close, it returns an attempt that has ended without a call of ask.
func (q *question) begin(router *routing.Router, caller context.Context, limit time.Duration,
	ask func(context.Context, *attempt)) (_ *attempt, isNew bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running != nil {
		return q.running, false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(caller), limit)
	a := &attempt{of: q, began: time.Now(), cancel: cancel, done: make(chan struct{})}
	run := func() {
		defer cancel()
		defer a.end()
		defer context.AfterFunc(router.Context(), func() {
			_ = nap.Sleep(ctx, q.grace) // it ends early if the attempt does
			cancel()
		})()
		ask(ctx, a)
	}
	if router.Go(run) {
		q.running = a
	} else {
		cancel()
		close(a.done)
	}
	return a, true
}

// underWay returns the running attempt, or nil.
func (q *question) underWay() *attempt {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.running
}

// end wakes the callers that wait for the attempt, and lets the next one begin. An attempt that still has to clean up may call it early.
func (a *attempt) end() {
	a.of.mu.Lock()
	defer a.of.mu.Unlock()
	if a.of.running == a {
		a.of.running = nil
		close(a.done)
	}
}

func (a *attempt) hasEnded() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// endsWithin waits for the attempt until limit has passed or ctx ends, and reports whether the attempt has ended.
func (a *attempt) endsWithin(ctx context.Context, limit time.Duration) bool {
	select {
	case <-a.done:
	case <-ctx.Done():
	case <-time.After(limit):
	}
	return a.hasEnded()
}
