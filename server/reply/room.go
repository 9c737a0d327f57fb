package reply

import (
	"context"
	"math"
	"time"
)

// Large requests and replies reserve their memory as a whole, and wait for it in line. If they took it piece by piece, all could be stuck
// halfway. They leave a quarter of the budget to the small ones, which never wait for each other.

const (
	// LargeReply is the size from which a value reserves its memory while the budget is tight.
	LargeReply = tightBatch

	// Patience is how long a client may keep memory without progress while others wait for it.
	Patience = 5 * time.Second

	// longestWait ends a wait that closing such clients has not ended.
	longestWait = 2 * Patience
)

// Low reports whether only the last quarter is left.
func (b *Budget) Low() bool { return b.used.Load() > b.limit/4*3 }

// Reserve counts n bytes if they fit, and nobody waits. A moderate size passes the line, within a share of the last quarter. The smaller of two
// sizes has the larger share, so that it also passes slow uploads of the other.
func (b *Budget) Reserve(n int) bool {
	total := b.used.Load() + int64(n)
	if n <= 32<<10 && total <= b.limit/16*14 || n <= 128<<10 && total <= b.limit/16*13 {
		b.Add(n)
		return true
	}
	return !b.Awaited() && b.reserve(n)
}

// Awaited reports whether some connection waits for memory.
func (b *Budget) Awaited() bool { return b.waiters.Load() > 0 }

func (b *Budget) reserve(n int) bool {
	used := b.used.Load()
	if used+int64(n) > b.limit/4*3 && used-b.ofWaiters.Load() > b.limit/8 { // otherwise there is little to wait for
		return false
	}
	b.Add(n)
	return true
}

// Await waits until it has counted n bytes, or returns false when ctx ends. The caller keeps held bytes meanwhile.
func (b *Budget) Await(ctx context.Context, n, held int) bool {
	b.waiters.Add(1)
	defer b.waiters.Add(-1)
	b.ofWaiters.Add(int64(held))
	defer b.ofWaiters.Add(-int64(held))
	select {
	case b.line <- struct{}{}:
		defer func() { <-b.line }()
	case <-ctx.Done():
		return false
	}
	reserved := poll(ctx, longestWait, func() bool {
		ok := b.reserve(n)
		if !ok && b.Contended != nil {
			b.Contended()
		}
		return ok
	})
	if !reserved && ctx.Err() == nil {
		b.Add(n)
		return true
	}
	return reserved
}

// poll reports whether a condition comes true within a time. Waits are rare, and polling spares all other requests a notification.
func poll(ctx context.Context, limit time.Duration, condition func() bool) bool {
	for began := time.Now(); !condition(); {
		waited := time.Since(began)
		if waited > limit {
			return false
		}
		select {
		case <-time.After(min(100*time.Microsecond+waited/4, 50*time.Millisecond)):
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Backlog returns how many written bytes the client has not taken, as far as the system says.
func (q *Queue) Backlog() int {
	if q.Unread != nil {
		if n := q.Unread(); n != math.MaxInt {
			return n
		}
	}
	return 0
}

// HasInput reports whether the client has sent more than was read, as far as the system says.
func (q *Queue) HasInput() bool { return q.Readable != nil && q.Readable() }

// CaughtUp reports whether the client has taken nearly all replies. Then the socket has room for the next one, which need not stay in memory.
func (q *Queue) CaughtUp() bool { return q.Backlog() <= KeepBuffer }

// AwaitRoom is Budget.Reserve or else Budget.Await, for a reply. It first lets the client catch up, so that memory
// goes to clients that read.
func (q *Queue) AwaitRoom(ctx context.Context, n, held int) bool {
	if !q.neverCaughtUp.Load() && !poll(ctx, q.StallTimeout, func() bool { return q.Failed() != nil || q.CaughtUp() }) {
		q.neverCaughtUp.Store(true) // its replies may fill the socket now, so that it counts as stalled
	}
	if q.Failed() != nil {
		return false
	}
	return n == 0 || q.budget.Reserve(n) || q.budget.Await(ctx, n, held)
}

// AwaitRoom is that of the slot's queue.
func (s *Slot) AwaitRoom(n, held int) bool { return s.queue.AwaitRoom(context.Background(), n, held) }
