package gate

import (
	"context"
	"time"
)

// briefWait is how long a fence waits for writers on the extra place.
const briefWait = 100 * time.Millisecond

// Fence runs a transaction that raises a fence, and that waits for writers as long as its argument says. It does not queue behind
// loads and writes, which may need that fence. But writers may be stuck, so fences get only half of the pool. One more fence may try
// briefly meanwhile, so that stuck writers hold up only their own shards.
func (g *Gate) Fence(ctx context.Context, wait time.Duration, tx func(wait time.Duration) error) error {
	places := g.fencePlaces()
	if places == nil {
		return tx(wait)
	}
	run := func(place chan struct{}, wait time.Duration) error {
		defer func() { <-place }()
		return tx(wait)
	}
	select {
	case places <- struct{}{}:
		return run(places, wait)
	default:
	}
	for extra := g.extraFence; ; extra = nil {
		select {
		case places <- struct{}{}:
			return run(places, wait)
		case extra <- struct{}{}:
			if run(extra, min(wait, briefWait)) == nil {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (g *Gate) fencePlaces() chan struct{} {
	size := g.size()
	if size == 0 {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if cap(g.fences) != (size+1)/2 {
		g.fences = make(chan struct{}, (size+1)/2)
	}
	return g.fences
}
