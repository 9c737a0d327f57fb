package store

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client"
)

// Lock has locks of one kind, such as one for each job. It is safe for concurrent use.
//
// A holder that pauses for too long can admit a second one. Where that would do harm, let the database reject the older token.
type Lock[K comparable] struct{ space space[K] }

// longestLock keeps the times of a holder from overflowing.
const longestLock = 100 * 365 * 24 * time.Hour

// NewLock returns locks whose keys are as in [New]. ttl is how long the lock of a holder that has died stays taken. It is rounded
// up to seconds, and must be positive. Do and TryDo return ErrNotDurable unless the name is declared durable.
func NewLock[K comparable](c *client.Client, name string, ttl time.Duration) *Lock[K] {
	l := &Lock[K]{newSpace[K](c, "lock", name, min(ttl, longestLock))}
	if ttl == 0 {
		l.space.err = fmt.Errorf("%w: the lock %s needs a time to live", client.ErrInvalid, name)
	}
	return l
}

// Tenant returns the locks of one tenant.
func (l *Lock[K]) Tenant(name string) *Lock[K] { return &Lock[K]{l.space.ofTenant(name)} }

// MayLose returns locks that also work under a name that is not durable. A crash, a restart, a flush or a full node can then
// admit a second holder.
func (l *Lock[K]) MayLose() *Lock[K] {
	own := *l
	own.space.plain.MayLose = true
	return &own
}

// Do waits for a lock until ctx ends, calls fn, and releases the lock. It renews the lock while fn runs. If it cannot, the
// context of fn ends before the lock can expire, and Do returns an error that matches ErrLockLost, and also the error of fn.
//
// token grows from one holder of an id to the next, also across crashes of nodes, and fits into a signed 64-bit column. A new cluster
// begins with other tokens, which may be lower, and so does each start of a node with --ephemeral. A lock is not reentrant. Its
// waiters get it in no particular order, but an instance that keeps taking it lets the others in.
//
// If a request fails or its caller gives up, the client frees the lock in the background. The lock stays taken for its TTL
// only if the client ends, or cannot reach the node. A release that fails is no error.
func (l *Lock[K]) Do(ctx context.Context, id K, fn func(ctx context.Context, token uint64) error) error {
	return l.do(ctx, id, (*holder).await, fn)
}

// TryDo is Do, but returns ErrLocked if the lock is taken.
func (l *Lock[K]) TryDo(ctx context.Context, id K, fn func(ctx context.Context, token uint64) error) error {
	return l.do(ctx, id, (*holder).try, fn)
}

func (l *Lock[K]) do(
	ctx context.Context, id K, take func(*holder, context.Context) error, fn func(context.Context, uint64) error,
) error {
	key, err := l.space.keyToWrite(ctx, id)
	if err != nil {
		return err
	}
	if !l.space.plain.Locks.Begin() {
		return client.ErrClosed
	}
	h := &holder{contest: contest{remote: &l.space.remote, key: key}, lock: item{data: []byte(rand.Text())}}
	defer h.end()
	if err := take(h, ctx); err != nil {
		return err
	}
	h.plain.WarnOfFallingTokens(ctx)
	return h.run(ctx, fn)
}
