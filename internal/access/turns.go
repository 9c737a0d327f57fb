package access

import (
	"context"
	"net/netip"
	"sync"
)

// Turns allows one piece of costly work at a time for clients that are not known yet. Addresses take turns: however much one
// of them asks for, it delays another by one piece. The zero value is ready, and all goroutines may use it.
type Turns struct {
	mu     sync.Mutex
	turn   chan struct{}
	queues map[netip.Addr]*turnQueue
}

// turnQueue has the callers of one address. Only the first waits for the turn.
type turnQueue struct {
	first   chan struct{}
	callers int
}

// Await waits for a turn, which done ends. It returns false if ctx ends first.
func (t *Turns) Await(ctx context.Context, from netip.Addr) (done func(), ok bool) {
	q := t.count(from, 1)
	if acquire(ctx, q.first) {
		if acquire(ctx, t.turn) {
			return func() { <-t.turn; <-q.first; t.count(from, -1) }, true
		}
		<-q.first
	}
	t.count(from, -1)
	return nil, false
}

// count changes the number of an address's callers, and returns its queue.
func (t *Turns) count(from netip.Addr, by int) *turnQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.turn == nil {
		t.turn, t.queues = make(chan struct{}, 1), make(map[netip.Addr]*turnQueue)
	}
	q := t.queues[from]
	if q == nil {
		q = &turnQueue{first: make(chan struct{}, 1)}
		t.queues[from] = q
	}
	q.callers += by
	if q.callers == 0 {
		delete(t.queues, from)
	}
	return q
}

func acquire(ctx context.Context, lock chan struct{}) bool {
	select {
	case lock <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}
