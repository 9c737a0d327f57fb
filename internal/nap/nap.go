// Package nap has the waits that package time lacks: one that ends with a context, one of less than a millisecond, which an idle
// program on Linux rounds up, and one that leaves out the program's own delays.
package nap

import (
	"context"
	"time"
)

// Sleep waits for d. It returns the error of ctx if that ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Exactly is Sleep for a wait that must not be rounded up. A short one blocks a thread, and ctx does not interrupt it.
func Exactly(ctx context.Context, d time.Duration) error {
	const longest = 3 * time.Millisecond
	if d >= longest {
		return Sleep(ctx, d)
	}
	sleep(d)
	return ctx.Err()
}
