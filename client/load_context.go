package client

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client/internal/hook"
)

// loadContext is the context of a shared load. It has the values of the owner's context, and ends
// when all readers have left.
type loadContext struct {
	context.Context
	s *sharedReads
	l *sharedLoad
}

func (s *sharedReads) newContext(l *sharedLoad) context.Context {
	ctx, cancel := context.WithCancel(context.WithoutCancel(l.owner.ctx))
	l.cancel = cancel
	return s.markLoading(loadContext{Context: ctx, s: s, l: l}, l)
}

// Deadline returns the last deadline of the readers, or none if one of them has none. It is for
// loaders that pass it on; the context itself ends with the last reader.
func (x loadContext) Deadline() (last time.Time, ok bool) {
	for _, ctx := range x.s.waiting(x.l) {
		d, has := ctx.Deadline()
		if !has {
			return time.Time{}, false
		}
		if d.After(last) {
			last = d
		}
	}
	return last, !last.IsZero()
}

// waiting returns the contexts of the readers that wait for a load. They may be those of other loads, so
// their methods must not be called under the lock.
func (s *sharedReads) waiting(l *sharedLoad) (list []context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k := s.keys[l.owner.key]; k != nil {
		for r := range k.readers {
			if r.load == l {
				list = append(list, r.ctx)
			}
		}
	}
	return list
}

// loading marks the context of a loader with its keys, and with those of the loaders around it.
type loading struct {
	c     *Client
	keys  map[string]bool
	outer *loading
}

type loadingKey struct{}

func (s *sharedReads) markLoading(ctx context.Context, loads ...*sharedLoad) context.Context {
	outer, _ := ctx.Value(loadingKey{}).(*loading)
	keys := make(map[string]bool, len(loads))
	for _, l := range loads {
		keys[l.owner.key] = true
	}
	ctx = hook.EnterShared(ctx, func() { s.unshare(loads) })
	return context.WithValue(ctx, loadingKey{}, &loading{c: s.c, keys: keys, outer: outer})
}

// isLoading reports whether a loader of this key has called, directly or not.
func isLoading(ctx context.Context, c *Client, key string) bool {
	in, _ := ctx.Value(loadingKey{}).(*loading)
	for ; in != nil; in = in.outer {
		if in.keys[key] && in.c == c {
			return true
		}
	}
	return false
}

// isWriting reports whether a write function of this client has called, directly or not.
func isWriting(ctx context.Context, c *Client) bool {
	a, ok := ctx.Value(announcementKey{}).(*announcement)
	return ok && a.c == c
}

// mustNotWait reports whether a read must load by itself, because other readers of its key may be waiting for its caller: for the
// caller's load, connection or locks. Inside a write function it may also load uncommitted rows, which no other reader may share.
func mustNotWait(ctx context.Context, c *Client, key string) bool {
	return isWriting(ctx, c) || hook.HoldsConnection(ctx) || isLoading(ctx, c, key)
}
