package routing

import (
	"cmp"
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
)

// Backoff has the pauses between attempts. They double from conn.MinBackoff to a second, and begin anew with each new shard map.
type Backoff struct {
	next  time.Duration
	table *table // at the end of the last pause
}

// Wait waits for the next pause, but no longer than most. It returns false if ctx ended first.
func (b *Backoff) Wait(ctx context.Context, rt *Router, most time.Duration) bool {
	pause := max(conn.MinBackoff, b.next)
	b.next = min(2*pause, time.Second)
	timer := time.NewTimer(conn.Jitter(min(pause, most)))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-cmp.Or(b.table, rt.table.Load()).replaced:
		b.next = 0
	case <-ctx.Done():
		return false
	}
	b.table = rt.table.Load()
	return true
}
