package client

import (
	"context"
	"slices"
	"time"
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
	return markLoading(loadContext{Context: ctx, s: s, l: l}, s.c, l.owner.key)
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
	keys  []string
	outer *loading
}

type loadingKey struct{}

func markLoading(ctx context.Context, c *Client, keys ...string) context.Context {
	outer, _ := ctx.Value(loadingKey{}).(*loading)
	return context.WithValue(ctx, loadingKey{}, &loading{c: c, keys: keys, outer: outer})
}

// isLoading reports whether a loader of this key has called, directly or not. It must not wait for
// itself.
func isLoading(ctx context.Context, c *Client, key string) bool {
	in, _ := ctx.Value(loadingKey{}).(*loading)
	for ; in != nil; in = in.outer {
		if in.c == c && slices.Contains(in.keys, key) {
			return true
		}
	}
	return false
}
