package gate

import "context"

// Fence runs a transaction that raises a fence. It does not queue behind loads and writes, which may need that fence. But it may wait
// long for a writer, so fences get only half of the pool.
func (g *Gate) Fence(ctx context.Context, tx func() error) error {
	places := g.fencePlaces()
	if places == nil {
		return tx()
	}
	select {
	case places <- struct{}{}:
		defer func() { <-places }()
		return tx()
	case <-ctx.Done():
		return ctx.Err()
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
