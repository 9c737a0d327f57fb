package command

import (
	"fmt"
	"slices"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/reply"
)

// keyWalk visits every key that a get finds, for the dumps. A node that has them all in its cache's memory walks through that. Any other
// one pauses the connection for each Server.Page.
type keyWalk struct {
	epochs []uint32 // of all shards when a walk through memory began; nil for pages
	at     owner.Place
	page   *walkedPage // nil before the first
}

type walkedPage struct {
	keys []owner.PageKey
	next owner.Position
	err  error
}

const (
	walkedPageKeys  = 3000
	walkedPageBytes = 2 << 20 // counted in the budget of the connections
)

var (
	errWalkMoved  = fmt.Errorf("%w: shards have moved", owner.ErrUnavailable)
	errWalkNoRoom = fmt.Errorf("%w: too many requests wait on this node", owner.ErrUnavailable)
)

func (w *keyWalk) begin(e *executor) {
	if e.owner.Durable() != nil {
		return
	}
	if epochs := e.owner.ServedEpochs(e.at.Now); !e.node.HasDisk && (e.node.Forwarder.Peers == nil || !slices.Contains(epochs, 0)) {
		w.epochs = epochs
	}
}

func (w *keyWalk) close(e *executor) {
	if w.page != nil {
		e.node.Budget.Add(-walkedPageBytes)
	}
}

// walk lists keys until the batch is full, the turn is over, or the connection must pause. It is done after an error or the last key, or
// when list has returned false.
func (w *keyWalk) walk(e *executor, list func(owner.PageKey) bool) (done bool, err error) {
	wanted, more := true, true
	show := func(k owner.PageKey) { wanted = wanted && list(k) }
	for step := 0; more && wanted && err == nil; step++ {
		if len(e.out) >= reply.FullBatch || step == walkTurn || e.disk.started {
			return false, nil
		}
		if w.epochs != nil {
			more, err = w.walkMemory(e, show)
		} else {
			more, err = w.walkPages(e, show)
		}
	}
	return true, err
}

func (w *keyWalk) walkMemory(e *executor, show func(owner.PageKey)) (more bool, err error) {
	w.at, more, err = e.owner.Walk(w.at, e.at.Now, func(key []byte, it *lease.Item) { show(owner.Describe(e.at.Now, key, it)) })
	if err == nil && !more && !slices.Equal(w.epochs, e.owner.ServedEpochs(e.at.Now)) {
		err = errWalkMoved
	}
	return more, err
}

func (w *keyWalk) walkPages(e *executor, show func(owner.PageKey)) (more bool, err error) {
	node := e.node
	if w.page == nil {
		if !node.Budget.Take(walkedPageBytes) {
			return false, errWalkNoRoom
		}
		w.page = new(walkedPage)
	}
	switch page := w.page; {
	case page.err != nil:
		return false, fmt.Errorf("%w: %w", owner.ErrUnavailable, page.err)
	case len(page.keys) > 0:
		for range min(len(page.keys), 50) {
			show(page.keys[0])
			page.keys = page.keys[1:]
		}
	case page.next == owner.EndPosition(node.Forwarder.Shards):
		return false, nil
	default:
		resume := e.pause()
		go func() {
			defer resume()
			page.keys, page.next, page.err = node.Server.Page(page.next, walkedPageKeys)
		}()
	}
	return true, nil
}
