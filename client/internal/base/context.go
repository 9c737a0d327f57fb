package base

import (
	"context"
	"errors"
	"time"
)

// IsContextEnd reports whether an error is that of a context.
func IsContextEnd(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// ContextErr is ctx.Err, but does not wait for the timer of a deadline. Whatever was given that deadline may fail
// before the timer fires:
//
//  1. A loader passes its deadline to a remote service.
//  2. The service reports that the deadline has passed.
//  3. ctx.Err is still nil, so the failure counts as the service's, and callers with later deadlines get it too.
func ContextErr(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if end, ok := ctx.Deadline(); ok && time.Until(end) <= 0 {
		return context.DeadlineExceeded
	}
	return nil
}

// maxTimerDelay limits AwaitTimer, because a context of the program's own may have a deadline without a timer.
const maxTimerDelay = 250 * time.Millisecond

// AwaitTimer waits until a context whose deadline has passed is done. A call does that before it fails,
// because its caller may ask ctx.Err whether the failure is its own timeout.
func AwaitTimer(ctx context.Context) {
	if ctx.Err() != nil || ContextErr(ctx) == nil || ctx.Done() == nil {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(maxTimerDelay):
	}
}
