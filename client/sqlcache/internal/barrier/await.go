package barrier

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// IsBehind reports whether the cache may lack something that the program must read.
func (q *Queue) IsBehind() bool { return q.owes() || q.unconfirmed.since(q.follower.LongestLag()) }

func (q *Queue) owes() bool { return q.owed.Load() > q.passed.Load() }

// Owe sends reads to the database until a barrier has passed.
func (q *Queue) Owe(b *Barrier) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.hasPassed(b) {
		return
	}
	q.owed.Store(max(q.owed.Load(), b.number))
	if !q.isForeign() {
		q.shared.fallBehind()
	}
}

func (q *Queue) hasPassed(b *Barrier) bool { return q.passed.Load() >= b.number }

// Await waits until a barrier has passed or the time is up, and owes it in the second case. It never fails. spare is the
// writer's connection if barriers may use it, and otherwise nil.
func (q *Queue) Await(ctx context.Context, b *Barrier, spare track.Conn) {
	late := q.isWorthWaiting(spare) && q.wait(ctx, b, spare)
	q.Owe(b)
	if err := q.troubleWith(b, late); err != nil {
		_ = q.warnings.Warn(warning.LateWrite, "", err) // the write is committed, so even a strict client goes on
	}
}

func (q *Queue) isWorthWaiting(spare track.Conn) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.trouble == nil || spare != nil && q.conns.starved.Load()
}

// troubleWith returns why a barrier has not passed. After a late barrier, the next writes do not wait.
func (q *Queue) troubleWith(b *Barrier, late bool) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.hasPassed(b) {
		return nil
	}
	if late && q.trouble == nil {
		q.trouble = errLate
	}
	return q.trouble
}

// wait reports whether the barrier has taken all of WriteWait.
func (q *Queue) wait(ctx context.Context, b *Barrier, spare track.Conn) (late bool) {
	var jobs chan job
	if spare != nil {
		jobs = q.conns.jobs
	}
	limit := track.Within(ctx, q.writeWait)
	timeout := time.After(limit)
	for {
		select {
		case j := <-jobs:
			limited, cancel := context.WithTimeout(q.ctx, q.writeWait) // the writer's cancellation would close the connection
			j.run(limited, spare)
			cancel()
		case <-b.done:
			return false
		case <-timeout:
			return limit == q.writeWait
		case <-ctx.Done():
			return false
		}
	}
}
