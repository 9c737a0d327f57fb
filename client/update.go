package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/protocol"
)

// WriteFunc writes to the database in one transaction, which checks the fence rows of
// in.Guards before its first write. ctx ends shortly before the first intent expires, with
// the cause ErrIntentEnding. The error decides what happens to the keys:
//
//	nil                    committed: the database acknowledged the commit
//	ErrFenced              the check failed, COMMIT was not sent: Update retries
//	RolledBack(err)        not committed, and it never will be
//	Conflict(err)          the same, because of another transaction: Update retries
//	anything else, a panic unknown
//
// ErrFenced, RolledBack and Conflict count only on the error itself, or if it is wrapped by single %w: an
// errors.Join with one of them inside is unknown, because its other part may come from another
// transaction. After an unknown outcome a WriteFunc must return, and not retry by itself.
//
// These three are also ignored once the function has committed a transaction, either through a fence, which calls
// Intents.MarkCommitted, or by another Update with ctx.
//
// Writing such a function by hand is needed only for a database that package sqlfence does not support.
// The recommended form is sqlfence.Fence.Write.
type WriteFunc func(ctx context.Context, in Intents) error

// UpdateOption is an option of one call of Update.
type UpdateOption func(*updateOptions)

type updateOptions struct {
	length   time.Duration
	attempts int
	retryFor time.Duration // negative: see patience
	without  *WithoutCache // nil: fail if the cache cannot be reached
	tags     *[]string     // see UpdateTags; nil: none
	hookUpdateOptions

	onlyAnnounced bool // see OnlyAnnounced
	restore       bool // see RestoreAssumingAtomicWrite
}

// WithIntent sets the requested length of the intents, instead of Options.Intent. The write
// has a little less time than that.
func WithIntent(d time.Duration) UpdateOption { return func(o *updateOptions) { o.length = d } }

// WithAttempts sets how many times in all the write function may run if the fence rejects it, or if it returns a
// Conflict.
func WithAttempts(n int) UpdateOption { return func(o *updateOptions) { o.attempts = n } }

// WithRetryFor sets how long Update tries to open its intents while the cache is unreachable, or a shard has no
// owner or no room for them. With 0 it tries once.
//
// Without this option it tries for Options.RetryFor, but only for the length of the intents if no node replies, and with
// AllowWithoutCache for RequestTimeout. This time counts from the beginning of an outage, so that only the
// first updates wait. Later ones fail, or write without the cache, at once.
func WithRetryFor(d time.Duration) UpdateOption {
	return func(o *updateOptions) { o.retryFor = max(d, 0) }
}

// RestoreAssumingAtomicWrite keeps the cached values of the keys if the write is rolled back, which saves one load of each. It
// is for hot keys whose writes often fail, such as a product that is sold out. Without it, a failed write drops the values.
//
// The caller promises that a rollback undoes everything that the write function has done to these values: it writes only
// through the fence's transaction, never through the pool or another connection; it does not commit by itself; and all its
// tables have transactions, which those of MyISAM, Aria and MEMORY do not. The fence cannot notice every broken promise. After one,
// readers get the old value until the key is written again, or its time to live ends.
//
// Values are still dropped if they have a tag of the update, or if anything else has happened to their key meanwhile.
func RestoreAssumingAtomicWrite() UpdateOption { return func(o *updateOptions) { o.restore = true } }

// Update writes to the database so that no reader ever gets a value older than the
// committed one: it opens an intent on every key, calls write, and ends the intents
// according to its outcome. keys must have all keys whose values the write changes, derived
// ones too; Announce adds those that are known only inside the transaction. Their order and repetitions
// do not matter. A write that fails drops the cached values too, unless the call has the option
// RestoreAssumingAtomicWrite.
//
// Four updates of one client write a key at a time, and more as long as that does not slow their commits. Further ones wait in
// order, without intents, until ctx ends. An update inside a write function or a loader never waits for other writers.
//
// With cache.New, use the cache's Update, which also carries a tenant. In both cases, make write with sqlfence.Fence.Write.
//
// Errors:
//
//	nil                     the write is committed, even if the intents could not be
//	                        ended (counted in Stats.Unsettled). Those keys are read
//	                        from the database until the fence is raised; the caller need not
//	                        do anything
//	ErrIntentUnavailable    nothing was written, write was not called. If writing matters
//	                        more than fresh reads, use AllowWithoutCache
//	ErrFenced               the fence rejected every attempt, nothing was written
//	RolledBack(err)         as returned by write, nothing was written. A Conflict of the
//	                        last attempt, too
//	*OutcomeUnknownError    any other error of write, and every error after one of its
//	                        transactions was committed: the database may have changed
//	ErrInvalid              no keys (but see OnlyAnnounced), or an intent longer than 60 s
//
// A panic of write counts as an unknown outcome, and reaches the caller.
func (c *Client) Update(ctx context.Context, keys []string, write WriteFunc, opts ...UpdateOption) (err error) {
	o := updateOptions{length: c.o.Intent, attempts: c.o.Attempts, retryFor: -1}
	for _, opt := range opts {
		opt(&o)
	}
	if ctx, keys, err = c.resolveKeys(ctx, keys, &o); err != nil {
		return err
	}
	keys = slices.Compact(sorted(keys))
	var tags []string
	if o.tags != nil {
		tags = *o.tags
	}
	if len(keys)+len(tags) == 0 && !o.onlyAnnounced {
		return fmt.Errorf("%w: the update has no keys", ErrInvalid)
	}
	if len(keys) > 0 && keys[0] == "" {
		return fmt.Errorf("%w: a key is empty", ErrInvalid)
	}
	if o.length <= 0 || o.length > maxLength {
		return tooLong(o.length)
	}
	if list := c.observers.Load(); list != nil {
		inner, end := list.begin(ctx, ofUpdate, keys)
		ctx, err = inner, errNotReturned
		defer func() { end(err) }()
	}
	return c.attemptUpdate(ctx, keys, tags, write, &o)
}

// attemptUpdate calls write until its outcome is final.
func (c *Client) attemptUpdate(ctx context.Context, keys, tags []string, write WriteFunc, o *updateOptions) error {
	room := &tagRoom{mayFence: c.o.Fencer != nil && len(tags) <= protocol.MaxTagIntents}
	write = c.underTags(tags, o.length, room, write)
	if o.without != nil {
		*o.without = WithoutCache{}
	}
	turn, since, err := c.awaitTurn(ctx, keys, o)
	if err != nil {
		return err
	}
	defer func() { turn.End() }()
	for attempt, began := 1, since; ; attempt, since = attempt+1, time.Now() {
		if o.without != nil {
			*o.without = WithoutCache{}
		}
		in, err := c.begin(ctx, keys, since, o)
		if err != nil {
			return err
		}
		if in.missed == nil {
			turn.NoteProgress()
		}
		err = c.write(ctx, in, write, o)
		if err == nil {
			turn.NoteCommit()
		}
		if room.needsFences && ctx.Err() == nil {
			// The intents on the keys have ended. The fences would reject them, so the next attempt opens new ones.
			resumed, fenceErr := c.fences.RaiseAll(ctx, tags[0])
			if fenceErr != nil {
				return fmt.Errorf("%w; cannot raise the fences: %v", err, fenceErr) // %v, because err alone decides the outcome of the write
			}
			*room = tagRoom{mayFence: resumed} // the shards that an earlier call has fenced may have new doubts
			attempt--                          // the write function was not called
			continue
		}
		if room.unavailable && ctx.Err() == nil && c.awaitsTakeover(began, o) {
			attempt-- // the write function was not called
			continue
		}
		conflict := IsConflict(err)
		if !conflict && !isFenced(err) || in.OutcomeUnknown() || attempt >= o.attempts || ctx.Err() != nil {
			return err
		}
		// Two transactions that stopped each other must not start again at the same time.
		if conflict && !routing.Sleep(ctx, conn.Jitter(time.Duration(attempt)*conn.MinBackoff)) {
			return err
		}
		if raiseErr := c.raiseAbove(ctx, in.withAnnounced(), err); isRejected(raiseErr) {
			return fmt.Errorf("%w; the shard's tokens cannot be raised above the fence: %v", err, raiseErr) // %v, because err alone decides the outcome of the write
		}
		if all := in.allKeys(keys); len(all) > len(keys) { // an announced key may be the crowded one
			keys = all
			turn.End()
			if turn, _, err = c.awaitTurn(ctx, keys, o); err != nil {
				return err
			}
		}
	}
}

// begin opens the intents of one attempt. Their time counts from the first request, which may have opened them. So if the wait for a takeover
// has used up much of that, it aborts them, and begins new ones with new nonces.
func (c *Client) begin(ctx context.Context, keys []string, since time.Time, o *updateOptions) (in Intents, err error) {
	retryFor := o.retryFor
	if retryFor < 0 {
		retryFor = c.o.RetryFor
	}
	until := since.Add(retryFor)
	for rest, renewed := *o, false; ; {
		var began time.Time
		err = c.whileFull(ctx, until, func() (err error) {
			began = time.Now()
			if o.retryFor >= 0 {
				rest.retryFor = max(until.Sub(began), 0)
			}
			in, err = c.beginOnce(ctx, keys, &rest)
			return err
		})
		took := time.Since(began)
		spent := err != nil && took >= o.length-margin(o.length) // an earlier error is final
		worn := err == nil && in.missed == nil && !renewed && took > max(o.length/5, c.o.RequestTimeout/2)
		if !spent && !worn || ctx.Err() != nil || !c.awaitsTakeover(since, o) {
			return in, err
		}
		if worn {
			renewed = true
			c.settle(ctx, notCalled, in)
		}
	}
}

// beginOnce opens intents, and checks that there is time left to write.
func (c *Client) beginOnce(ctx context.Context, keys []string, o *updateOptions) (Intents, error) {
	list, missed, err := c.beginAll(ctx, keys, IntentOptions{Length: o.length}, o)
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
		c.settle(ctx, notCalled, Intents{list: list, missed: missed})
		return Intents{}, fmt.Errorf("%w: %w", ErrIntentUnavailable, err)
	}
	in.announced = &announcement{c: c, length: o.length, marks: in.marks}
	return in, nil
}

// margin returns how long before the end of the intents the write is stopped, to leave time
// for ending them.
func margin(length time.Duration) time.Duration { return min(500*time.Millisecond, length/4) }

// write calls the write function once and ends the intents according to its outcome.
func (c *Client) write(ctx context.Context, in Intents, write WriteFunc, o *updateOptions) error {
	c.stats.updates.Add(1)
	if in.missed != nil {
		defer c.router.VoidCopies() // no node has let this write wait
		c.stats.withoutCache.Add(1)
		in.missed.report.Keys = in.Without()
	}
	wctx, cancel := context.WithDeadlineCause(ctx, in.Deadline().Add(-margin(o.length)), ErrIntentEnding)
	defer cancel()
	scope.Of(wctx).UncachePage()
	wctx = context.WithValue(scope.Enter(wctx), announcementKey{}, in.announced)

	returned := false
	defer func() {
		// A panic, or runtime.Goexit: the state of the transaction is unknown, so the
		// intents stay open.
		if !returned {
			c.outcomeUnknown(ctx, in.withAnnounced(), errors.New("the write function did not return"))
		}
		// If this update is a part of another one's write function, that function is not rolled back either.
		if outer, ok := ctx.Value(announcementKey{}).(*announcement); ok && (in.marks.committed.Load() || in.OutcomeUnknown()) {
			outer.marks.committed.Store(true)
		}
	}()
	err := write(wctx, in)
	returned = true
	in = in.withAnnounced()
	if err != nil && outlived(ctx, wctx) {
		err = &tooSlowError{err}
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
		return c.outcomeUnknown(ctx, in, err)
	case err == nil:
		in.MarkCommitted()
		c.stats.committed.Add(1)
		c.settle(ctx, committed, in)
		return nil
	case !nothingPending:
		return c.outcomeUnknown(ctx, in, err)
	case in.marks.committed.Load():
		// If this counted as a rollback: 1 W commits v1. 2 Its second transaction is rolled back. 3 The
		// cache restores v0, or the caller repeats the first transaction.
		c.stats.unknown.Add(1)
		c.settle(ctx, committed, in)
		return &OutcomeUnknownError{Keys: in.allKeys(in.keys()), Err: err}
	case isFenced(err):
		c.stats.fencedOff.Add(1)
	default:
		c.stats.aborted.Add(1)
	}
	switch {
	case o.restore:
		c.settle(ctx, undone, in)
	case in.marks.notCalled.Load():
		c.settle(ctx, notCalled, in)
	default:
		c.settle(ctx, rolledBack, in)
	}
	return err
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
type tooSlowError struct{ err error }

func (e *tooSlowError) Error() string {
	return "the write, including its waits for database locks, took longer than its intents last (see Options.Intent and WithIntent): " + e.err.Error()
}
func (e *tooSlowError) Unwrap() error        { return e.err }
func (e *tooSlowError) Is(target error) bool { return target == ErrIntentEnding }

func (c *Client) outcomeUnknown(ctx context.Context, in Intents, err error) error {
	in.MarkUnknown()
	c.stats.unknown.Add(1)
	keys := in.allKeys(in.keys())
	c.reopen(ctx, in.missed)
	c.doubtAnnounced(ctx, in)
	first := "" // UpdateTags may have no keys
	if len(keys) > 0 {
		first = keys[0]
	}
	c.o.Logger.Warn("leasecache: the outcome of an update is unknown; its keys are read from the database until the fence is raised",
		"keys", len(keys), "key", warning.WithoutID(first), "error", err)
	return &OutcomeUnknownError{Keys: keys, Err: err}
}

// raiseAbove helps a writer that found a fence row from a former life of the cluster. All
// tokens of the shard's current epoch are below that row, so new intents would be rejected
// too. When the row is reported, the owner raises the shard's tokens above it.
func (c *Client) raiseAbove(ctx context.Context, in Intents, err error) error {
	var fe *FencedError
	if !errors.As(err, &fe) || fe.Row>>40 <= fe.Token>>40 {
		return nil
	}
	for i := range in.list {
		if in.list[i].Shard != fe.Shard {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, c.o.RequestTimeout)
		defer cancel()
		err := c.ReportFence(ctx, in.list[i].Key, fe.Row)
		if err != nil {
			c.o.Logger.Warn("leasecache: cannot raise the shard's tokens above the fence; its writes will be rejected",
				"shard", fe.Shard, "fence", fe.Row, "error", err)
		}
		return err
	}
	return nil
}
