// Package nap has waits that Go's timers cannot do: those of less than a millisecond, which an idle program on Linux rounds up, and
// those that leave out the program's own delays.
package nap

import (
	"context"
	"time"
)

const longest = 3 * time.Millisecond

// Sleep returns the error of ctx if that ends first. A short sleep blocks a thread, and is not interrupted.
func Sleep(ctx context.Context, d time.Duration) error {
	if d < longest {
		sleep(d)
		return ctx.Err()
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
