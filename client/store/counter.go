package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/plain"
	"github.com/leasecache/leasecache/protocol"
)

// Counter has numbers of one kind, such as the failed logins of each address. It is safe for concurrent use.
type Counter[K comparable] struct{ space space[K] }

// NewCounter returns counters whose keys are as in [New]. A counter lasts for ttl from its first increase, rounded up to seconds, and
// then starts from zero. With 0, it stays until it is evicted. Its value is a decimal number, as for memcached's incr.
func NewCounter[K comparable](c *client.Client, name string, ttl time.Duration) *Counter[K] {
	return &Counter[K]{newSpace[K](c, "counter", name, ttl)}
}

// Tenant returns the counters of one tenant.
func (c *Counter[K]) Tenant(name string) *Counter[K] { return &Counter[K]{c.space.ofTenant(name)} }

// Get returns a counter and the rest of its time, in whole seconds. A missing counter is 0, and is not started. left is 0 if the
// counter is missing or never expires.
func (c *Counter[K]) Get(ctx context.Context, id K) (sum uint64, left time.Duration, _ error) {
	key, err := c.space.key(id)
	if err != nil {
		return 0, 0, err
	}
	return sumOf(c.space.plain.Do(ctx, request(protocol.VerbMG, key, flagsSum)))
}

// Increment adds delta to a counter, and returns what Get would. A negative delta stops at 0, and starts no counter.
func (c *Counter[K]) Increment(ctx context.Context, id K, delta int64) (sum uint64, left time.Duration, _ error) {
	if delta >= 0 {
		return c.raise(ctx, id, uint64(delta))
	}
	key, err := c.space.key(id)
	if err != nil {
		return 0, 0, err
	}
	req := request(protocol.VerbMA, key, flagsRefund)
	req.Mode = 'D'
	req.Delta = uint64(-delta)
	return sumOf(c.space.plain.Do(ctx, req))
}

// Add is Increment for a delta without a sign. The sum wraps around at 2^64.
func (c *Counter[K]) Add(ctx context.Context, id K, delta uint64) (sum uint64, err error) {
	sum, _, err = c.raise(ctx, id, delta)
	return sum, err
}

func (c *Counter[K]) raise(ctx context.Context, id K, delta uint64) (sum uint64, left time.Duration, _ error) {
	key, err := c.space.key(id)
	if err != nil {
		return 0, 0, err
	}
	req := request(protocol.VerbMA, key, flagsCount)
	req.Initial, req.Delta = delta, delta
	req.VivifyTTL = plain.Exptime(c.space.seconds)
	var rep conn.Reply
	err = c.space.whileClosed(ctx, func() (closed bool, err error) {
		rep, err = c.space.plain.Do(ctx, req)
		return rep.Code != protocol.CodeVA, err
	})
	return sumOf(rep, err)
}

// sumOf reads the reply to a request for a counter.
func sumOf(rep conn.Reply, err error) (sum uint64, left time.Duration, _ error) {
	if rep.Text == protocol.TextNonNumeric {
		return 0, 0, fmt.Errorf("%w: %w", ErrCodec, err)
	}
	if err != nil || rep.Code != protocol.CodeVA {
		return 0, 0, err
	}
	sum, ok := protocol.Counter(rep.Value)
	if !ok {
		return 0, 0, decodeError{"a counter", errors.New("it is no number")}
	}
	return sum, time.Duration(max(rep.TTL, 0)) * time.Second, nil
}

// Delete lets a counter start from zero.
func (c *Counter[K]) Delete(ctx context.Context, id K) error { return c.space.delete(ctx, id) }
