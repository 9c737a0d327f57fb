package client

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// fences keeps the promise of Fencer, that one shard is not fenced twice at a time. Callers that wait for a shard share one
// fence, at the highest of their tokens.
type fences struct {
	mu     sync.Mutex
	shards map[fencedShard]*fenceState

	nextShard atomic.Uint32 // where fenceAllShards goes on
}

type fencedShard struct {
	cluster string
	shard   uint32
}

type fenceState struct {
	turn   chan struct{} // holds a token while a reader raises the fence
	users  int           // the number of readers that hold or wait for the turn; guarded by fences.mu
	wanted uint64        // the highest token that a reader waits for; guarded by fences.mu
	done   uint64        // the token at which the fence was committed; guarded by the turn
}

func (f *fences) enter(at fencedShard, token uint64) *fenceState {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.shards[at]
	if s == nil {
		s = &fenceState{turn: make(chan struct{}, 1)}
		if f.shards == nil {
			f.shards = make(map[fencedShard]*fenceState)
		}
		f.shards[at] = s
	}
	s.users++
	s.wanted = max(s.wanted, token)
	return s
}

// leave removes the state of a shard with its last user.
func (f *fences) leave(at fencedShard, s *fenceState) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.users--; s.users == 0 {
		delete(f.shards, at)
	}
}

func (f *fences) highest(s *fenceState) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return s.wanted
}

var errNoFencer = errors.New("leasecache: the lease is in doubt, and Options.Fencer is not set")

// FenceSource raises the fence for a lease in doubt, with Options.Fencer. If it returns nil, the caller may read
// the database, and sets FillOptions.Fenced in its fill. It gives up at the lease's Deadline.
func (c *Client) FenceSource(ctx context.Context, lease Lease) error {
	limit := time.Until(lease.Deadline)
	err := c.fence(ctx, &lease, limit, limit)
	if err == fencing.ErrNotYet {
		return fmt.Errorf("leasecache: %w: %w", err, context.DeadlineExceeded)
	}
	return err
}

// fenceForRead reports whether it has raised the fence. It leaves half of the reader's time for a load without a fill. Inside a write
// function it does not try, because the fence may wait for that write's own transaction.
func (c *Client) fenceForRead(ctx context.Context, lease *Lease) bool {
	limit := time.Until(lease.Deadline)
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	return !isWriting(ctx, c) && c.fence(ctx, lease, limit, c.o.RequestTimeout/4) == nil
}

func (c *Client) fence(ctx context.Context, lease *Lease, limit, maxQueued time.Duration) error {
	switch {
	case c.o.Fencer == nil:
		return errNoFencer
	case lease.on == nil:
		return errors.New("leasecache: the lease was not granted to this client")
	}
	cluster, err := c.router.ClusterOf(ctx, lease.on) // that of the process which has granted the lease
	if err != nil {
		return err
	}
	need := fencing.Need{Cluster: *cluster, On: lease.on, Key: lease.Key, Token: lease.Token, Length: time.Until(lease.Deadline)}
	return c.raiser.Raise(ctx, need, limit, maxQueued)
}

// sweeper is a Fencer that can fence many shards at once, as sqlfence.Fence does.
type sweeper interface {
	FenceMany(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error)
}

// sweeperOf returns nil unless a Fencer can sweep. One that embeds a sweeper and replaces only Fence must see each fence.
func sweeperOf(f Fencer) sweeper {
	s, ok := f.(sweeper)
	if !ok {
		return nil
	}
	one := typeinfo.Method(func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Fence") })
	many := typeinfo.Method(func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("FenceMany") })
	if t := reflect.TypeOf(f); len(one.Promotion(t)) < len(many.Promotion(t)) {
		return nil
	}
	return s
}

func (c *Client) newRaiser() *fencing.Raiser {
	sweeper := sweeperOf(c.o.Fencer)
	return fencing.New(fencing.Config{
		Router: c.router, Namespace: conn.Namespace(c.o.Namespace), RequestTimeout: c.o.RequestTimeout,
		One: func(ctx context.Context, cluster string, shard uint32, token uint64) error {
			err := c.raiseFence(ctx, fencedShard{cluster, shard}, token)
			if err != nil && !c.closing.Load() {
				c.stats.fenceErrors.Add(1)
				c.o.Logger.Warn("leasecache: cannot fence the database; keys of this shard stay uncached", "shard", shard, "token", token, "error", err)
			}
			return err
		},
		Many: func(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error) {
			if sweeper == nil {
				return nil, errors.ErrUnsupported
			}
			raised, err := sweeper.FenceMany(ctx, cluster, tokens)
			c.stats.fences.Add(uint64(len(raised)))
			return raised, err
		},
	})
}

// raiseFence is fences.raise by Options.Fencer.
func (c *Client) raiseFence(ctx context.Context, at fencedShard, token uint64) error {
	return c.fences.raise(ctx, at, token, func(token uint64) error {
		err := c.o.Fencer.Fence(ctx, at.cluster, at.shard, token)
		if err == nil {
			c.stats.fences.Add(1)
		}
		return err
	})
}

// raise returns nil when the fence of a shard is committed at token or above.
func (f *fences) raise(ctx context.Context, at fencedShard, token uint64, fence func(uint64) error) error {
	s := f.enter(at, token)
	defer f.leave(at, s)
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s.turn }()
	if s.done >= token {
		return nil
	}
	highest := f.highest(s)
	if err := fence(highest); err != nil {
		return err
	}
	s.done = highest
	return nil
}

// endDoubt raises the fence of a key's shard, if this client can. A follower cannot, so it could never fill its announcement there.
func (c *Client) endDoubt(ctx context.Context, key string) bool {
	if c.o.Fencer == nil {
		return false
	}
	res, err := c.leaseRead(ctx, key, LeaseOptions{CanFence: true}, flagsValue, c.o.RequestTimeout)
	if err != nil || res.Status != Leased {
		return false
	}
	defer c.releaseLease(ctx, res.Lease)
	return !res.Lease.Doubt || c.fenceForRead(ctx, &res.Lease) && c.ReportFence(ctx, key, res.Lease.Token) == nil
}
