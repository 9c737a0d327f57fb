package barrier

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// IsBehind reports whether the cache may lack something that the program must read.
// It looks at the open rows first, because their debt may just be turning into a lasting one.
func (q *Queue) IsBehind() bool {
	return q.hooks.Unconfirmed.OpenRows.Load() > 0 || q.owes() || q.hooks.Unconfirmed.Since(q.follower.LongestLag())
}

func (q *Queue) owes() bool { return q.owed.Load() > q.passed.Load() }

// Owe sends reads to the database until a barrier has passed.
func (q *Queue) Owe(b *Barrier) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.owe(b)
}

// owe records that a barrier must pass before cached results are served again. The caller has the lock.
func (q *Queue) owe(b *Barrier) {
	if q.hasPassed(b) {
		return
	}
	q.owed.Store(max(q.owed.Load(), b.number))
	if !q.isForeign() {
		q.shared.FallBehind()
	}
}

// OweForNow is Owe for a write whose rows are still open. The writer may call lift once, just before Await. That ends only
// this debt, and Await restores it if the barrier does not pass.
func (q *Queue) OweForNow(b *Barrier) (lift func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.trouble != nil || q.ctx.Err() != nil || b.failure != nil || q.hasPassed(b) {
		q.owe(b)
		return func() {}
	}
	q.addOpenRows(b, 1)
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.addOpenRows(b, -min(b.openRows, 1))
	}
}

func (q *Queue) addOpenRows(b *Barrier, n int) {
	b.openRows += n
	q.hooks.Unconfirmed.OpenRows.Add(int64(n))
}

// settleOpenRows turns the open rows of a barrier that has ended into a debt. The caller has the lock.
func (q *Queue) settleOpenRows(b *Barrier) {
	if b.openRows > 0 {
		q.owe(b)
		q.addOpenRows(b, -b.openRows)
	}
}

func (q *Queue) hasPassed(b *Barrier) bool { return q.passed.Load() >= b.number }

// Await waits until a barrier has passed or the time is up, and owes it in the second case. It never fails. spare is the
// writer's connection if barriers may use it, and otherwise nil.
func (q *Queue) Await(ctx context.Context, b *Barrier, spare track.Conn) {
	late := q.isWorthWaiting(spare) && q.wait(ctx, b, spare)
	q.Owe(b)
	if err := q.troubleWith(b, late); err != nil {
		_ = q.hooks.Warnings.Warn(warning.LateWrite, "", err) // the write is committed, so even a strict client goes on
	}
}

// AwaitWithoutDebt waits like Await, but leaves the client its hits if the barrier does not pass in time.
func (q *Queue) AwaitWithoutDebt(ctx context.Context, b *Barrier) {
	late := q.isWorthWaiting(nil) && q.wait(ctx, b, nil)
	_ = q.troubleWith(b, late) // it only spares the next writes their wait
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
