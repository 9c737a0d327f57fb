package client

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/protocol"
)

// aftermath has the names that are invalidated when one call of a write function has ended. It lessens two mistakes, which are
// likely in a program that keeps its transaction in the context:
//
//	U19. 1: W writes v1, and invalidates. 2: R fills v0. 3: W commits.
//	U20. 1: W writes v1. 2: its loader finds the transaction in an object of the request, where no lendingContext sees it, and
//	fills v1. 3: W rolls back.
//
// It takes no intent, so it never fails or repeats the write, and promises only what Invalidate does. It has only the names of
// typed caches, inner updates and loads. A name of the low-level Invalidate or FlushPrefix may be that of a session, which the
// function has stored again since.
type aftermath struct {
	mu       sync.Mutex
	ended    bool         // a goroutine may still have the function's context
	tooEarly removals     // due if the function may have committed
	loads    []leasedLoad // their keys are due if it may have failed
}

// removals has the names that each client invalidates in each way.
type removals map[*writePath]map[removal]struct{}

type removal struct {
	hook.Invalidation
	name string
}

// leasedLoad is a call of a loader that has leases.
type leasedLoad struct {
	path   *writePath
	loader *scope.Loader
	keys   []string // of its leases
}

func (r removals) add(w *writePath, how hook.Invalidation, names []string) {
	if r[w] == nil {
		r[w] = make(map[removal]struct{})
	}
	for _, name := range names {
		r[w][removal{how, name}] = struct{}{}
	}
}

// addToAftermaths calls add for each write function around ctx that still runs. Any of them may own the transaction.
func addToAftermaths(ctx context.Context, add func(*aftermath)) {
	for a := attemptOf(ctx); a != nil; a = a.outer {
		m := &a.aftermath
		m.mu.Lock()
		if !m.ended {
			add(m)
		}
		m.mu.Unlock()
	}
}

// RepeatAfterCommit implements hook.Writes.
func (w *writePath) RepeatAfterCommit(ctx context.Context, how hook.Invalidation, names ...string) {
	addToAftermaths(ctx, func(m *aftermath) {
		if m.tooEarly == nil {
			m.tooEarly = make(removals)
		}
		m.tooEarly.add(w, how, retain.Strings(names))
	})
}

// voidAfterFailure comes before the loader is called, so the invalidation also voids the lease of a load that outlives the write function.
func (w *writePath) voidAfterFailure(ctx context.Context, loader *scope.Loader, loads []*sharedLoad) {
	addToAftermaths(ctx, func(m *aftermath) {
		var keys []string
		for _, l := range loads {
			if l.lease != nil {
				keys = append(keys, l.owner.key)
			}
		}
		if len(keys) > 0 {
			m.loads = append(m.loads, leasedLoad{w, loader, keys})
		}
	})
}

// end returns what is due. After an unknown outcome, the function may have both committed and failed.
func (m *aftermath) end(mayHaveCommitted, mayHaveFailed bool) removals {
	m.mu.Lock()
	defer m.mu.Unlock()
	var due removals
	if mayHaveCommitted {
		due = m.tooEarly
	}
	for _, l := range m.loads {
		if !mayHaveFailed || l.loader.HasOwnSnapshot() {
			continue
		}
		if due == nil {
			due = make(removals)
		}
		due.add(l.path, hook.Invalidation{Verb: protocol.VerbLD}, l.keys)
	}
	m.ended = true
	m.tooEarly = nil
	m.loads = nil
	return due
}

// send takes each client at most its Options.SettleTimeout. Keys that are left then wait for the cache in the background.
func (r removals) send(ctx context.Context) {
	for w, all := range r {
		w.remove(ctx, slices.Collect(maps.Keys(all)))
	}
}

func (w *writePath) remove(ctx context.Context, all []removal) {
	ctx, cancel := w.settleContext(ctx)
	defer cancel()
	var ofKeys, ofAllShards []*protocol.Request
	for _, r := range all {
		req := &protocol.Request{Verb: r.Verb, Key: []byte(r.name), StaleFor: staleSeconds(r.StaleFor)}
		if r.Verb == protocol.VerbLD {
			ofKeys = append(ofKeys, req)
		} else {
			ofAllShards = append(ofAllShards, req)
		}
	}
	for i, err := range w.settleAll(ctx, ofKeys) {
		if err != nil && !isRejected(err) {
			w.invalidateLater(string(ofKeys[i].Key), pendingKey{})
		}
	}
	mayReturn := func() bool { // so only the first writes of an outage wait
		status := w.router.Status()
		return max(status.AwayFor, status.LostFor) < w.o.SettleTimeout
	}
	for _, req := range ofAllShards {
		if err := w.sendToAllShards(ctx, mayReturn, req); err != nil && !isRejected(err) {
			w.o.Logger.Warn("leasecache: cannot invalidate a tag or a kind again after the write function that has named it; its values may be old",
				"name", warning.WithoutID(string(req.Key)), "error", err)
		}
	}
}

// tellOuterUpdate follows an update inside another one's write function. Its statements may have gone to the outer transaction.
func (w *writePath) tellOuterUpdate(ctx context.Context, in Intents, o *updateOptions, mayHaveCommitted bool) {
	if mayHaveCommitted {
		in.attempt.outer.marks.committed.Store(true) // so the outer function does not count as rolled back either
	} else if o.restore || in.marks.notCalled.Load() {
		return
	}
	w.RepeatAfterCommit(ctx, hook.Invalidation{Verb: protocol.VerbLD}, in.allKeys(in.keys())...)
	if o.tags != nil {
		w.RepeatAfterCommit(ctx, hook.Invalidation{Verb: protocol.VerbLT}, *o.tags...)
	}
}
