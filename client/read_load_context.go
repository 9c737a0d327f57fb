package client

import (
	"context"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
)

// loadContext is the context of a load in the background. It has the values of the owner's context, and ends with that.
type loadContext struct {
	context.Context
	s *sharedReads
	l *sharedLoad
}

// Deadline returns the last deadline of the readers, or none if one of them has none. It is for
// loaders that pass it on, and has no timer. With the owner's deadline, such a loader could fail just before the owner leaves, and the
// other readers would get that error.
func (x loadContext) Deadline() (last time.Time, ok bool) {
	for _, ctx := range x.s.appendWaiting(make([]context.Context, 0, 4), x.l) {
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

// appendWaiting appends the contexts of the readers that wait for a load. They may be those of other loads, so
// their methods must not be called under the lock.
func (s *sharedReads) appendWaiting(list []context.Context, l *sharedLoad) []context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k := s.keys[l.owner.key]; k != nil {
		for r := range k.readers.all() {
			if r.load == l {
				list = append(list, r.ctx)
			}
		}
	}
	return list
}

// loaderOf describes a call of the loader for some of the loads that it has begun with. Their leases are final.
func (p *readPath) loaderOf(loads, all []*sharedLoad) *scope.Loader {
	return &scope.Loader{
		Client: p, Keys: loadedKeys(all), Unshare: func() { p.shared.unshare(all) }, MayBeAbandoned: all[0].owner.abandonsLoader,
		AllowsReplica: p.allowsReplica(loads), Logger: p.o.Logger, Counts: &p.stats.places, FenceWait: &p.stats.fenceWait,
	}
}

// loadedKeys returns the keys in the order of the loads, which is ascending.
func loadedKeys(loads []*sharedLoad) []string {
	keys := make([]string, len(loads))
	for i, l := range loads {
		keys[i] = l.owner.key
	}
	return keys
}

// maxRepeats is how often nested loaders may load the same keys if each call brings its own loader, which may end the cycle.
const maxRepeats = 4

// refuseCycle returns an error if a loader has asked for its own keys, directly or through other loaders.
func (p *readPath) refuseCycle(ctx context.Context, loads []*sharedLoad) error {
	around := scope.Of(ctx)
	if around == nil {
		return nil
	}
	if n := around.Repeats(p, loadedKeys(loads)); n == 0 || n <= maxRepeats && !loads[0].owner.hasFixedLoader {
		return nil
	}
	return fmt.Errorf("%w: a cycle of loaders: %s is needed for its own load", ErrInvalid, loads[0].owner.key)
}

// isWriting reports whether a write function of this client has called, directly or not.
func isWriting(ctx context.Context, c *core) bool {
	a := attemptOf(ctx)
	return a != nil && a.path.core == c
}

// mustNotWait reports whether a read must load by itself, because other readers of its key may be waiting for its caller: for the
// caller's load, connection or locks. Inside a write function it may also load uncommitted rows, which no other reader may share.
func mustNotWait(ctx context.Context, p *readPath, key string) bool {
	around := scope.Of(ctx)
	return isWriting(ctx, p.core) || around.HoldsConnection() || around.Loads(p, key)
}
