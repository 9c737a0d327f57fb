package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/turns"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/protocol"
)

// writePath opens and ends intents, and invalidates. After resolveKeys, attemptUpdate takes an update through these steps:
//
//  1. awaitTurn queues it behind this client's other updates of its keys.
//  2. begin opens an intent on each key, and underTags on each tag.
//  3. write calls the write function, whose transaction checks the fence.
//  4. settle ends the intents, but only if the outcome is known. Otherwise they expire, and readers must raise the fence.
//  5. The aftermath invalidates what the function has invalidated too early, or may have filled with uncommitted rows.
//
// Then the update has left the queue of its keys, and waits until the cached queries of the client's connectors show its write.
type writePath struct {
	*core
	pending pendingInvalidations      // what the cache has not acknowledged yet
	writers turns.Queues              // the updates of each key
	gaveUp  atomic.Pointer[time.Time] // when an update last stopped waiting for a takeover
	caches  *hook.Caches

	connectors     *hook.Connectors
	loggedUnfenced atomic.Bool
}

// resolveKeys returns the context and all keys of an update, and adds the tags of typed caches to o.
func (w *writePath) resolveKeys(ctx context.Context, keys []string, o *updateOptions) (context.Context, []string, error) {
	var names []hook.Name
	resolver := w.caches.KeyResolver(nil)
	if typed := o.Names; typed != nil {
		names, resolver = typed.All, w.caches.KeyResolver(typed.Create)
	}
	if resolver == nil {
		return ctx, keys, nil
	}
	ctx, keys, tags, err := resolver.Update(ctx, keys, names)
	if len(tags) > 0 {
		WithTags(tags...)(o)
	}
	return ctx, keys, err
}

// attemptUpdate calls write until its outcome is final.
func (w *writePath) attemptUpdate(ctx context.Context, keys, tags []string, write WriteFunc, o *updateOptions) error {
	room := &tagRoom{mayFence: w.o.Fencer != nil && len(tags) <= protocol.MaxTagIntents}
	write = w.underTags(tags, o.length, room, write)
	if o.without != nil {
		*o.without = WithoutCache{}
	}
	turn, since, err := w.awaitTurn(ctx, keys, o)
	if err != nil {
		return err
	}
	defer func() { turn.End() }()
	for attempt, began := 1, since; ; attempt, since = attempt+1, time.Now() {
		if o.without != nil {
			*o.without = WithoutCache{}
		}
		in, err := w.begin(ctx, keys, since, o)
		if err != nil {
			return err
		}
		if in.missed == nil {
			turn.NoteProgress()
		}
		err = w.write(ctx, in, write, o)
		if err == nil {
			turn.NoteCommit()
		}
		if room.needsFences && ctx.Err() == nil {
			// The intents on the keys have ended. The fences would reject them, so the next attempt opens new ones.
			resumed, fenceErr := w.fences.RaiseAll(ctx, tags[0])
			if fenceErr != nil {
				return fmt.Errorf("%w; cannot raise the fences: %v", err, fenceErr) // %v, because err alone decides the outcome of the write
			}
			*room = tagRoom{mayFence: resumed} // the shards that an earlier call has fenced may have new doubts
			attempt--                          // the write function was not called
			continue
		}
		if room.unavailable && ctx.Err() == nil && w.awaitsTakeover(began, o) {
			attempt-- // the write function was not called
			continue
		}
		conflict := IsConflict(err)
		if !conflict && !isFenced(err) || in.OutcomeUnknown() || attempt >= o.attempts || ctx.Err() != nil {
			return err
		}
		// Two transactions that stopped each other must not start again at the same time.
		if conflict && nap.Sleep(ctx, conn.Jitter(time.Duration(attempt)*conn.MinBackoff)) != nil {
			return err
		}
		if raiseErr := w.raiseAbove(ctx, in.withAnnounced(), err); isRejected(raiseErr) {
			return fmt.Errorf("%w; the shard's tokens cannot be raised above the fence: %v", err, raiseErr) // %v, because err alone decides the outcome of the write
		}
		if all := in.allKeys(keys); len(all) > len(keys) { // an announced key may be the crowded one
			keys = all
			turn.End()
			if turn, _, err = w.awaitTurn(ctx, keys, o); err != nil {
				return err
			}
		}
	}
}

// begin opens the intents of one attempt. Their time counts from the first request, which may have opened them. So if the wait for a takeover
// has used up much of that, it aborts them, and begins new ones with new nonces.
func (w *writePath) begin(ctx context.Context, keys []string, since time.Time, o *updateOptions) (in Intents, err error) {
	retryFor := o.retryFor
	if retryFor < 0 {
		retryFor = w.o.RetryFor
	}
	until := since.Add(retryFor)
	for rest, renewed := *o, false; ; {
		var began time.Time
		err = w.whileFull(ctx, until, func() (err error) {
			began = time.Now()
			if o.retryFor >= 0 {
				rest.retryFor = max(until.Sub(began), 0)
			}
			in, err = w.beginOnce(ctx, keys, &rest)
			return err
		})
		took := time.Since(began)
		spent := err != nil && took >= o.length-margin(o.length) // an earlier error is final
		worn := err == nil && in.missed == nil && !renewed && took > max(o.length/5, w.o.RequestTimeout/2)
		if !spent && !worn || ctx.Err() != nil || !w.awaitsTakeover(since, o) {
			return in, err
		}
		if worn {
			renewed = true
			w.settle(ctx, notCalled, in)
		}
	}
}

// beginOnce opens intents, and checks that there is time left to write.
func (w *writePath) beginOnce(ctx context.Context, keys []string, o *updateOptions) (Intents, error) {
	list, missed, err := w.beginAll(ctx, keys, IntentOptions{Length: o.length}, o)
	if errors.Is(err, fencing.ErrNoFence) {
		err = RolledBack(err) // as when the transaction finds no fence row
	}
	if err != nil {
		return Intents{}, err
	}
	in, err := newIntents(list, missed)
	if len(list) == 0 {
		in.until = time.Now().Add(o.length)
	}
	if err == nil {
		err = ctx.Err()
	}
	if err == nil && !time.Now().Before(in.Deadline().Add(-margin(o.length))) {
		err = errors.New("opening the intents took so long that they are about to expire")
	}
	if err != nil {
		w.settle(ctx, notCalled, Intents{list: list, missed: missed})
		return Intents{}, fmt.Errorf("%w: %w", ErrIntentUnavailable, err)
	}
	in.attempt = &attempt{path: w, length: o.length, keysDue: o.keysDue, marks: in.marks, outer: attemptOf(ctx)}
	if o.lowLevel != nil {
		in.attempt.lowLevel = slices.Clip(*o.lowLevel)
	}
	return in, nil
}

// margin returns how long before the end of the intents the write is stopped, to leave time
// for ending them.
func margin(length time.Duration) time.Duration { return min(500*time.Millisecond, length/4) }

// write calls the write function once and ends the intents according to its outcome.
func (w *writePath) write(ctx context.Context, in Intents, write WriteFunc, o *updateOptions) error {
	w.stats.updates.Add(1)
	o.hasRun = true
	for connector := range w.connectors.All {
		connector.ExpectUpdate(ctx)
	}
	if in.missed != nil {
		defer w.router.VoidCopies() // no node has let this write wait
		w.stats.withoutCache.Add(1)
		in.missed.report.Keys = in.Without()
	}
	wctx, cancel := context.WithDeadlineCause(ctx, in.Deadline().Add(-margin(o.length)), ErrIntentEnding)
	defer cancel()
	scope.Of(wctx).UncachePage()
	var fenceWait scope.WaitTime
	wctx = context.WithValue(scope.EnterWrite(wctx, &fenceWait), attemptKey{}, in.attempt)
	in.attempt.given.Store(new(wctx))

	returned := false
	succeeded := false
	defer func() {
		// A panic, or runtime.Goexit: the state of the transaction is unknown, so the
		// intents stay open.
		if !returned {
			w.outcomeUnknown(ctx, in.withAnnounced(), errors.New("the write function did not return"))
		}
		mayHaveCommitted := in.marks.committed.Load() || in.OutcomeUnknown()
		if in.attempt.outer != nil {
			w.tellOuterUpdate(ctx, in, o, mayHaveCommitted)
		}
		in.attempt.end(ctx, mayHaveCommitted, !succeeded)
	}()
	began := time.Now()
	err := write(wctx, in)
	returned = true
	w.stats.fenceWait.Add(fenceWait.Total())
	in = in.withAnnounced()
	if err != nil && outlived(ctx, wctx) {
		end, _ := wctx.Deadline()
		err = &tooSlowError{err: err, mostlyWaited: fenceWait.Total() > end.Sub(began)/2}
	}
	nothingPending := isFenced(err) || IsRolledBack(err)
	if err != nil && in.marks.committed.Load() {
		err = &partlyCommittedError{err}
	}

	switch {
	case in.OutcomeUnknown():
		// Even after nil: the commit of a second transaction says nothing about the first.
		if err == nil {
			err = errors.New("a transaction of this update ended with an unknown outcome")
		}
		return w.outcomeUnknown(ctx, in, err)
	case err == nil:
		succeeded = true
		in.MarkCommitted()
		w.stats.committed.Add(1)
		w.settle(ctx, committed, in)
		w.logIfUnfenced(in)
		return nil
	case !nothingPending:
		return w.outcomeUnknown(ctx, in, err)
	case in.marks.committed.Load():
		// If this counted as a rollback: 1 W commits v1. 2 Its second transaction is rolled back. 3 The
		// cache restores v0, or the caller repeats the first transaction.
		w.stats.unknown.Add(1)
		w.settle(ctx, committed, in)
		return &OutcomeUnknownError{Keys: in.allKeys(in.keys()), Err: err}
	case isFenced(err):
		w.stats.fencedOff.Add(1)
	default:
		w.stats.aborted.Add(1)
	}
	switch {
	case o.restore:
		w.settle(ctx, undone, in)
	case in.marks.notCalled.Load():
		w.settle(ctx, notCalled, in)
	default:
		w.settle(ctx, rolledBack, in)
	}
	return err
}

// logIfUnfenced logs the first write function that has succeeded without the tokens that a check of the fence needs. That is no
// warning of Stats, because the function may rightly have written nothing.
func (w *writePath) logIfUnfenced(in Intents) {
	if w.o.Fencer == nil || in.marks.tokensRead.Load() || w.loggedUnfenced.Swap(true) {
		return
	}
	w.o.Logger.Warn("leasecache: a write function has not checked the fence; "+
		"if it has written, a stall of such a write can leave an old value in the cache",
		"key", warning.WithoutID(firstOf(in.keys())),
		"cure", "make the function with Fence.Write of package sqlfence, and write through its tx")
}

// firstOf returns the empty string for an update that has only tags.
func firstOf(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	return keys[0]
}

// outlived reports whether the write function has used up the time of its intents. Its error does not
// tell: each driver has its own for a statement that was cancelled. Some use the deadline of the context
// for their socket, and return a moment before the context has ended.
func outlived(ctx, wctx context.Context) bool {
	end, _ := wctx.Deadline()
	if callers, ok := ctx.Deadline(); ok && !end.Before(callers) {
		return false
	}
	return errors.Is(context.Cause(wctx), ErrIntentEnding) || ctx.Err() == nil && !time.Now().Before(end)
}

// tooSlowError is the error of a write that took longer than its intents. It wraps one error, so that
// marks such as RolledBack stay valid.
type tooSlowError struct {
	err          error
	mostlyWaited bool // for the pool; it may still have got a connection at the last moment
}

func (e *tooSlowError) Error() string {
	if e.mostlyWaited {
		return "the update waited too long for a connection of the pool, and its intents ran out " +
			"(begin fewer updates at once, or give them more time with WithIntent): " + e.err.Error()
	}
	return "the write, including its waits for the pool and for database locks, took longer than its intents last " +
		"(see Options.Intent and WithIntent): " + e.err.Error()
}
func (e *tooSlowError) Unwrap() error        { return e.err }
func (e *tooSlowError) Is(target error) bool { return target == ErrIntentEnding }

func (w *writePath) outcomeUnknown(ctx context.Context, in Intents, err error) error {
	in.MarkUnknown()
	w.stats.unknown.Add(1)
	keys := in.allKeys(in.keys())
	w.reopen(ctx, in.missed)
	w.doubtAnnounced(ctx, in)
	w.o.Logger.Warn("leasecache: the outcome of an update is unknown; its keys are read from the database until the fence is raised",
		"keys", len(keys), "key", warning.WithoutID(firstOf(keys)), "error", err)
	return &OutcomeUnknownError{Keys: keys, Err: err}
}

// raiseAbove helps a writer that found a fence row from a former life of the cluster. All
// tokens of the shard's current epoch are below that row, so new intents would be rejected
// too. When the row is reported, the owner raises the shard's tokens above it.
func (w *writePath) raiseAbove(ctx context.Context, in Intents, err error) error {
	var fe *FencedError
	if !errors.As(err, &fe) || fe.Row>>40 <= fe.Token>>40 {
		return nil
	}
	for i := range in.list {
		if in.list[i].Shard != fe.Shard {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, w.o.RequestTimeout)
		defer cancel()
		err := w.reportFence(ctx, in.list[i].Key, fe.Row)
		if err != nil {
			w.o.Logger.Warn("leasecache: cannot raise the shard's tokens above the fence; its writes will be rejected",
				"shard", fe.Shard, "fence", fe.Row, "error", err)
		}
		return err
	}
	return nil
}
