package server

import (
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/reply"
)

// keyWalk visits every key that a get finds, for the dumps. A node that has them all in its memory walks through that. Any other
// one pauses the connection for each ClusterPage.
type keyWalk struct {
	epochs []uint32 // of all shards when a walk through memory began; nil for pages
	at     owner.Place
	page   *walkedPage // nil before the first
}

type walkedPage struct {
	keys []OwnedKey
	next owner.Position
	err  error
}

const (
	walkedPageKeys  = 2 * KeysPerNode
	walkedPageBytes = 2 << 20 // counted in the budget of the connections
)

var (
	errWalkMoved  = fmt.Errorf("%w: shards have moved", owner.ErrUnavailable)
	errWalkNoRoom = fmt.Errorf("%w: too many requests wait on this node", owner.ErrUnavailable)
)

func (e *executor) beginWalk() {
	cfg := &e.srv.cfg
	if epochs := e.owner.ServedEpochs(e.at.Now); cfg.Disk == nil && (cfg.Peers == nil || !slices.Contains(epochs, 0)) {
		e.walk.epochs = epochs
	}
}

// endWalk does nothing without a walk.
func (e *executor) endWalk() {
	if e.walk.page != nil {
		e.srv.budget.Add(-walkedPageBytes)
	}
	e.walk = keyWalk{}
}

// continueWalk lists keys until the batch is full, the turn is over, or the connection must pause. It then sets e.resume. Otherwise the
// walk has ended, because of an error or the last key, or because list has returned false.
func (e *executor) continueWalk(list func(owner.PageKey) bool) (err error) {
	wanted, more := true, true
	show := func(k owner.PageKey) { wanted = wanted && list(k) }
	for step := 0; more && wanted && err == nil; step++ {
		if e.resume = len(e.out) >= reply.FullBatch || step == walkTurn || e.disk.started; e.resume {
			return nil
		}
		if e.walk.epochs != nil {
			more, err = e.walkMemory(show)
		} else {
			more, err = e.walkPages(show)
		}
	}
	e.endWalk()
	return err
}

func (e *executor) walkMemory(show func(owner.PageKey)) (more bool, err error) {
	e.walk.at, more, err = e.owner.Walk(e.walk.at, e.at.Now, func(key []byte, it *lease.Item) { show(owner.Describe(e.at.Now, key, it)) })
	if err == nil && !more && !slices.Equal(e.walk.epochs, e.owner.ServedEpochs(e.at.Now)) {
		err = errWalkMoved
	}
	return more, err
}

func (e *executor) walkPages(show func(owner.PageKey)) (more bool, err error) {
	srv := e.srv
	if e.walk.page == nil {
		if !srv.budget.Take(walkedPageBytes) {
			return false, errWalkNoRoom
		}
		e.walk.page = new(walkedPage)
	}
	switch page := e.walk.page; {
	case page.err != nil:
		return false, fmt.Errorf("%w: %w", owner.ErrUnavailable, page.err)
	case len(page.keys) > 0:
		for range min(len(page.keys), 50) {
			show(page.keys[0].PageKey)
			page.keys = page.keys[1:]
		}
	case page.next == owner.EndPosition(srv.ShardCount()):
		return false, nil
	default:
		resume := e.pause()
		go func() {
			defer resume()
			page.keys, page.next, page.err = srv.ClusterPage(srv.ctx, page.next, nil, walkedPageKeys)
		}()
	}
	return true, nil
}
