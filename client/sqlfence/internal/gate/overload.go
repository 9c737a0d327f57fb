package gate

import (
	"container/list"
	"context"
	"math"
	"time"
)

// A root load with a deadline is late once it has waited for half of its time, and then lets other loads pass. Otherwise a cold cache
// stays cold:
//
//	1: the database cannot keep up. 2: each load is admitted just before its deadline. 3: it is cancelled, and fills nothing.

// overload makes loads late sooner if half of their time has proved too little. Their statements are slow then, or their callers leave
// long before their deadlines.
type overload struct {
	maxWait time.Duration
	until   time.Time
}

const (
	// minHarmfulWait keeps the order of loads whose callers would have left without any wait, too.
	minHarmfulWait = 50 * time.Millisecond
	// overloadLasts is counted from the last load that has given up.
	overloadLasts = 2 * time.Second
)

// noteCancelled shortens the wait of later loads, because the context of one has ended during its transaction, which costs a
// connection.
func (g *Gate) noteCancelled(p *place, waited time.Duration) {
	if !p.isOwn || waited < minHarmfulWait {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	o, now := &g.overload, time.Now()
	if now.After(o.until) || waited/2 < o.maxWait {
		o.maxWait = waited / 2
	}
	o.until = now.Add(overloadLasts)
}

// prolong extends a present overload, after a waiter has given up.
func (o *overload) prolong() {
	if now := time.Now(); now.Before(o.until) {
		o.until = now.Add(overloadLasts)
	}
}

// passesOver reports whether a load has waited too long to be begun during an overload. It spares shared trips, because new loads keep
// joining them.
func (o *overload) passesOver(p *place) bool {
	return p.isOwn && time.Now().Before(o.until) && time.Since(p.came) > o.maxWait
}

// nextRoot returns the first root that is not late, or the late one with the most time left. The late one gets the turn after each
// root that would not have been late in its place, such as a writer or the load of a job:
//
//	1: a job keeps the pool busy. 2: a visitor's load becomes late. 3: the queue is never empty, so that load times out.
func (g *Gate) nextRoot(first *place) *place {
	owed := g.owesTurn
	g.owesTurn = false
	if g.late.Len() == 0 {
		return first
	}
	late := g.late.Back().Value.(*place)
	if owed {
		return late
	}
	g.owesTurn = !first.isOwn || time.Since(first.came) > late.needs
	return first
}

// untilLate reads the deadline each time, because that of a shared load moves as readers join.
func (p *place) untilLate(ctx context.Context) time.Duration {
	if end, ok := ctx.Deadline(); ok && p.needs > 0 {
		return time.Until(end) - p.needs
	}
	return math.MaxInt64
}

func (g *Gate) requeue(p *place, isLate bool) {
	if isLate != p.isLate {
		g.queueOf(p).Remove(p.queued)
		p.isLate = isLate
		p.queued = g.queueOf(p).PushBack(p)
	}
}

func (g *Gate) queueOf(p *place) *list.List {
	if p.isLate {
		return &g.late
	}
	return &g.levels[p.depth].waiting
}
