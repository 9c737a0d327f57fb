package follow

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// usualRounds overlap at any time. Beyond them the cache is slow, and rounds grow instead. But one that waits for a lost
	// node must not hold up the keys of the others, so the next one begins after roundPatience, within the other limits.
	usualRounds   = 6
	roundPatience = 50 * time.Millisecond
	maxOpenRounds = 256
	maxOpenNames  = 4 * roundSize
)

// pipeline has the batches between the log and the cache. Each waits in queued, then for the visibility of its commits,
// and then becomes a round. Rounds are confirmed in order, because a heartbeat or a wait stands for all before it.
type pipeline struct {
	*session
	running sync.WaitGroup

	queued   batch
	checking batch      // empty if no check is under way
	checked  chan error // its result
	backlog  bool       // keys in those two have had to wait for another check
	open     []*round
	names    int // in open
}

// apply executes the batches. It never waits for more of them, but takes all that have arrived.
func (s *session) apply(ctx context.Context) error {
	p := &pipeline{session: s, checked: make(chan error, 1)}
	defer p.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		if err := p.step(ctx); err != nil {
			return err
		}
	}
}

func (p *pipeline) step(ctx context.Context) error {
	p.overtake(ctx)
	retry := p.beginCheck(ctx)
	var oldest <-chan struct{}
	if len(p.open) > 0 {
		oldest = p.open[0].done
	}
	batches := p.batches
	if p.queued.size() >= roundSize {
		batches = nil
	}
	select {
	case <-oldest:
		r := p.open[0]
		p.open = slices.Delete(p.open, 0, 1)
		p.names -= r.names
		return p.confirm(ctx, r)
	case b := <-batches:
		p.enqueue(b)
	case err := <-p.checked:
		if err != nil {
			return err
		}
		p.begin(ctx, p.checking)
		p.checking = batch{}
		p.backlog = len(p.queued.keys) > 0
	case <-retry:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

func (p *pipeline) enqueue(b batch) {
	p.queued.merge(b)
	for len(p.batches) > 0 && p.queued.size() < roundSize {
		p.queued.merge(<-p.batches)
	}
	if len(p.checking.commits) > 0 && len(p.queued.keys) > 0 {
		p.backlog = true
	}
}

// beginCheck lets the queued commits become visible. If it is too early for their round, it returns when to try again.
//
//	1 The commit is logged. 2 Its key is invalidated. 3 R fills the old row. 4 The commit becomes visible.
func (p *pipeline) beginCheck(ctx context.Context) (retry <-chan time.Time) {
	if p.queued.isEmpty() || !p.checking.isEmpty() || len(p.open) >= maxOpenRounds || p.names >= maxOpenNames {
		return nil
	}
	if n := len(p.open); n >= usualRounds {
		if pause := roundPatience - time.Since(p.open[n-1].began); pause > 0 {
			return time.After(pause)
		}
	}
	p.checking = p.queued
	p.queued = batch{}
	commits := p.checking.commits
	p.running.Go(func() {
		p.asking.Lock()
		defer p.asking.Unlock()
		p.checked <- p.stream.AwaitVisible(ctx, commits)
	})
	return nil
}

// overtake lets the queued waits skip the checks before them. A wait concerns only the commits that were visible before
// its message, so any invalidation after its arrival is late enough. The keys stay in their batches, for later waits and
// for their own rounds:
//
//	1 X is logged. 2 Another wait has its key invalidated. 3 R fills the old row. 4 X becomes visible, and its wait arrives.
//
// A lone writer would gain nothing, because its message travels beside the check.
func (p *pipeline) overtake(ctx context.Context) {
	wanted := p.backlog && len(p.queued.waits) > 0 && !p.queued.waitsForCatalog
	if !wanted || len(p.open) >= usualRounds || !p.checking.hasFewKeysOnly() || !p.queued.hasFewKeysOnly() {
		return
	}
	p.begin(ctx, batch{keys: slices.Concat(p.checking.keys, p.queued.keys), waits: p.queued.waits})
	p.queued.waits = nil
}

func (p *pipeline) begin(ctx context.Context, b batch) {
	r := p.beginRound(ctx, b, &p.running)
	p.open = append(p.open, r)
	p.names += r.names
}
