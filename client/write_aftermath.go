package client

import (
	"context"
	"sync"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/client/internal/scope"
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

// repeatAfterCommit notes invalidations that must be repeated when the surrounding write function has ended. It does
// nothing outside of a write function.
func (w *writePath) repeatAfterCommit(ctx context.Context, how hook.Invalidation, names []string) {
	if len(names) == 0 {
		return
	}
	addToAftermaths(ctx, func(m *aftermath) {
		if m.tooEarly == nil {
			m.tooEarly = make(removals)
		}
		if m.tooEarly[w] == nil {
			w.pending.writers.Add(1)
		}
		m.tooEarly.add(w, how, retain.Strings(names))
	})
}

// voidAfterFailure arranges that the leased keys are invalidated if the surrounding write fails. It runs before the
// loader is called, so the invalidation also voids the lease of a load that outlives the write function.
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

// end sends what is due. After an unknown outcome, the function may have both committed and failed.
func (m *aftermath) end(ctx context.Context, mayHaveCommitted, mayHaveFailed bool) {
	due, waiting := m.take(mayHaveCommitted, mayHaveFailed)
	for w, all := range due {
		w.remove(ctx, all)
	}
	for _, w := range waiting {
		w.pending.writers.Add(-1)
	}
}

// take returns what is due, and the clients that count the function among their pending writers.
func (m *aftermath) take(mayHaveCommitted, mayHaveFailed bool) (due removals, waiting []*writePath) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for w := range m.tooEarly {
		waiting = append(waiting, w)
	}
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
	return due, waiting
}

// remove invalidates keys, tags and prefixes after a write. It needs at most Options.SettleTimeout for the keys, and as
// long for each batch of the others. Once that has failed, the rest waits for the cache in the background.
func (w *writePath) remove(ctx context.Context, all map[removal]struct{}) {
	var ofKeys []*protocol.Request
	var sweeps []sweep
	for r := range all {
		if r.Verb == protocol.VerbLD {
			req := rowKey(r.name).request()
			req.StaleFor = staleSeconds(r.StaleFor)
			ofKeys = append(ofKeys, req)
		} else {
			sweeps = append(sweeps, sweep{target: target{verb: r.Verb, name: r.name}})
		}
	}
	w.removeKeys(ctx, ofKeys)
	for answered := true; answered && len(sweeps) > 0; {
		batch := sweeps[:min(len(sweeps), sweepBatch)]
		answered, sweeps = w.removeGroups(ctx, batch), sweeps[len(batch):]
	}
	for _, s := range sweeps {
		w.invalidateLater(s.target, pendingEntry{})
	}
}

func (w *writePath) removeKeys(ctx context.Context, reqs []*protocol.Request) {
	ctx, cancel := w.settleContext(ctx)
	defer cancel()
	for i, err := range w.settleAll(ctx, reqs) {
		if err != nil && !isRejected(err) {
			w.invalidateLater(rowKey(string(reqs[i].Key)), pendingEntry{})
		}
	}
}

// removeGroups reports whether the cache has answered all sweeps.
func (w *writePath) removeGroups(ctx context.Context, sweeps []sweep) (answered bool) {
	ctx, cancel := w.settleContext(ctx)
	defer cancel()
	mayReturn := func() bool { // so only the first writes of an outage wait
		status := w.router.Status()
		return max(status.AwayFor, status.LostFor) < w.o.SettleTimeout
	}
	answered = true
	for i, err := range w.retrySweeps(ctx, mayReturn, sweeps) {
		if err != nil && !isRejected(err) {
			answered = false
			w.invalidateLater(sweeps[i].target, pendingEntry{arrivals: sweeps[i].arrivals})
		}
	}
	return answered
}

// tellOuterUpdate makes the outer update repeat the invalidations of an update inside its write function. The inner
// one's statements may have gone to the outer transaction.
func (w *writePath) tellOuterUpdate(ctx context.Context, in Intents, o *updateOptions, mayHaveCommitted bool) {
	if mayHaveCommitted {
		in.attempt.outer.marks.committed.Store(true) // so the outer function does not count as rolled back either
	} else if o.restore || in.marks.notCalled.Load() {
		return
	}
	w.repeatAfterCommit(ctx, hook.Invalidation{Verb: protocol.VerbLD}, in.allKeys(in.keys()))
	if o.tags != nil {
		w.repeatAfterCommit(ctx, hook.Invalidation{Verb: protocol.VerbLT}, *o.tags)
	}
}
