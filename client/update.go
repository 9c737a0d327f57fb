package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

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
type WriteFunc func(ctx context.Context, in Intents) error

// UpdateOption is an option of one call of Update.
type UpdateOption func(*updateOptions)

type updateOptions struct {
	length   time.Duration
	attempts int
	retryFor time.Duration // negative: see patience
	without  *WithoutCache // nil: fail if the cache cannot be reached
	tags     *[]string     // see UpdateTags; nil: none

	onlyAnnounced bool // see OnlyAnnounced
}

// WithIntent sets the requested length of the intents, instead of Options.Intent. The write
// has a little less time than that.
func WithIntent(d time.Duration) UpdateOption { return func(o *updateOptions) { o.length = d } }

// WithAttempts sets how often the write function runs if the fence rejects it, or if it returns a
// Conflict.
func WithAttempts(n int) UpdateOption { return func(o *updateOptions) { o.attempts = n } }

// WithRetryFor sets how long Update tries to get its intents while the cache is away, or a shard has no
// owner. With 0 it tries once.
//
// Without this option it tries for Options.RetryFor, at most for the length of the intents, and with
// AllowWithoutCache for RequestTimeout. This time counts from the beginning of an outage, so that only the
// first updates wait. The later ones are decided at once.
func WithRetryFor(d time.Duration) UpdateOption {
	return func(o *updateOptions) { o.retryFor = max(d, 0) }
}

// Update writes to the database so that no reader ever gets a value older than the
// committed one: it opens an intent on every key, calls write, and ends the intents
// according to its outcome. keys must have all keys whose values the write changes, derived
// ones too; Announce adds those that are known only inside the transaction. Their order and repetitions
// do not matter.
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
//	*OutcomeUnknownError    any other error of write: it may have been committed
//	ErrInvalid              no keys (but see OnlyAnnounced), or an intent longer than 60 s
//
// A panic of write counts as an unknown outcome, and continues.
func (c *Client) Update(ctx context.Context, keys []string, write WriteFunc, opts ...UpdateOption) (err error) {
	o := updateOptions{length: c.o.Intent, attempts: c.o.Attempts, retryFor: -1}
	for _, opt := range opts {
		opt(&o)
	}
	keys = slices.Clone(keys)
	slices.Sort(keys)
	keys = slices.Compact(keys)
	var tags []string
	if o.tags != nil {
		tags = *o.tags
	}
	if len(keys)+len(tags) == 0 && !o.onlyAnnounced {
		return fmt.Errorf("%w: an update without keys", ErrInvalid)
	}
	if len(keys) > 0 && keys[0] == "" {
		return fmt.Errorf("%w: an empty key", ErrInvalid)
	}
	if o.length <= 0 || o.length > maxLength {
		return tooLong(o.length)
	}
	if list := c.observers.Load(); list != nil {
		inner, end := list.begin(ctx, ofUpdate, keys)
		ctx, err = inner, errNotReturned
		defer func() { end(err) }()
	}
	write = c.underTags(tags, o.length, write)
	for attempt := 1; ; attempt++ {
		if o.without != nil {
			*o.without = WithoutCache{}
		}
		in, err := c.begin(ctx, keys, &o)
		if err != nil {
			return err
		}
		err = c.write(ctx, in, write, o.length)
		conflict := IsConflict(err)
		if !conflict && !isFenced(err) || in.OutcomeUnknown() || attempt >= o.attempts || ctx.Err() != nil {
			return err
		}
		// Two transactions that stopped each other must not start again at the same time.
		if conflict && !sleep(ctx, jitter(time.Duration(attempt)*minBackoff)) {
			return err
		}
		keys = in.allKeys(keys)
		if raiseErr := c.raiseAbove(ctx, in.withAnnounced(), err); isRejected(raiseErr) {
			return fmt.Errorf("%w; the shard's tokens cannot be raised above the fence: %v", err, raiseErr) // %v, because err alone decides the outcome of the write
		}
	}
}

// begin opens the intents of one attempt. If that uses up their time and the caller has more, it begins new ones. An earlier error is final.
func (c *Client) begin(ctx context.Context, keys []string, o *updateOptions) (Intents, error) {
	for rest := *o; ; {
		began := time.Now()
		in, err := c.beginOnce(ctx, keys, &rest)
		took := time.Since(began)
		if rest.retryFor -= took; err == nil || ctx.Err() != nil || took < o.length-margin(o.length) || rest.retryFor <= 0 {
			return in, err
		}
	}
}

// beginOnce opens intents, and checks that there is time left to write.
func (c *Client) beginOnce(ctx context.Context, keys []string, o *updateOptions) (Intents, error) {
	list, missed, err := c.beginAll(ctx, keys, IntentOptions{Length: o.length}, o)
	if errors.Is(err, errNoFence) {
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
		err = errors.New("too slow: the intents are about to expire")
	}
	if err != nil {
		c.settle(ctx, notCalled, Intents{list: list, missed: missed})
		return Intents{}, fmt.Errorf("%w: %w", ErrIntentUnavailable, err)
	}
	in.announced = &announcement{c: c, length: o.length}
	return in, nil
}

// margin returns how long before the end of the intents the write is stopped, to leave time
// for ending them.
func margin(length time.Duration) time.Duration { return min(500*time.Millisecond, length/4) }

// write calls the write function once and ends the intents according to its outcome.
func (c *Client) write(ctx context.Context, in Intents, write WriteFunc, length time.Duration) error {
	c.stats.updates.Add(1)
	if in.missed != nil {
		c.stats.withoutCache.Add(1)
		in.missed.report.Keys = in.Without()
	}
	wctx, cancel := context.WithDeadlineCause(ctx, in.Deadline().Add(-margin(length)), ErrIntentEnding)
	defer cancel()
	// A Get inside the write function may load uncommitted rows, which no other reader may share.
	wctx = markLoading(wctx, c, in.keys()...)
	wctx = context.WithValue(wctx, announcementKey{}, in.announced)

	returned := false
	defer func() {
		// A panic, or runtime.Goexit: the state of the transaction is unknown, so the
		// intents stay open.
		if !returned {
			c.outcomeUnknown(ctx, in.withAnnounced(), errors.New("the write function did not return"))
		}
	}()
	err := write(wctx, in)
	returned = true
	in = in.withAnnounced()
	if err != nil && outlived(ctx, wctx) {
		err = &tooSlowError{err}
	}

	switch {
	case in.OutcomeUnknown():
		// Even after nil: the commit of a second transaction says nothing about the first.
		if err == nil {
			err = errors.New("a transaction of this update ended with an unknown outcome")
		}
		return c.outcomeUnknown(ctx, in, err)
	case err == nil:
		c.stats.committed.Add(1)
		c.settle(ctx, committed, in)
		return nil
	case isFenced(err):
		c.stats.fencedOff.Add(1)
		c.settle(ctx, rolledBack, in)
		return err
	case IsRolledBack(err):
		c.stats.aborted.Add(1)
		c.settle(ctx, rolledBack, in)
		return err
	default:
		return c.outcomeUnknown(ctx, in, err)
	}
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
	return "the write took longer than its intents, waits for locks of the database included (Options.Intent, WithIntent): " + e.err.Error()
}
func (e *tooSlowError) Unwrap() error        { return e.err }
func (e *tooSlowError) Is(target error) bool { return target == ErrIntentEnding }

func (c *Client) outcomeUnknown(ctx context.Context, in Intents, err error) error {
	c.stats.unknown.Add(1)
	keys := in.allKeys(in.keys())
	c.reopen(ctx, in.missed)
	c.doubtAnnounced(ctx, in)
	first := "" // UpdateTags may have no keys
	if len(keys) > 0 {
		first = keys[0]
	}
	c.o.Logger.Warn("leasecache: the outcome of an update is unknown; its keys are read from the database until the fence is raised",
		"keys", len(keys), "key", first, "err", err)
	return &OutcomeUnknownError{Keys: keys, Err: err}
}

// writeOutcome is what is known of a write when its intents end.
type writeOutcome int

const (
	notCalled  writeOutcome = iota // the write function did not run
	committed                      // the database has acknowledged the commit
	rolledBack                     // nothing was written, and the write function says so
)

// ends returns the requests that end intents after this outcome. After a rollback the value from before
// the intent is still right, and the server restores it if nothing else has happened to the key.
func (o writeOutcome) ends(list []Intent) []*protocol.Request {
	if o == committed {
		return ends(protocol.VerbLC, list)
	}
	reqs := ends(protocol.VerbLA, list)
	for _, r := range reqs {
		r.Restore = o == rolledBack
	}
	return reqs
}

// settle ends the intents, and after a commit invalidates the keys that had none. It is not
// cancelled with the caller's context, because an open intent slows all readers down. It
// takes at most Options.SettleTimeout.
func (c *Client) settle(ctx context.Context, o writeOutcome, in Intents) {
	ctx, cancel := c.settleContext(ctx)
	defer cancel()
	var stale []string
	for i, err := range c.endAll(ctx, c.settling, append(o.ends(in.list), in.missed.ends(o)...)) {
		switch {
		case err == nil:
		case i < len(in.list):
			c.stats.unsettled.Add(1)
			c.o.Logger.Warn("leasecache: cannot end an intent; its key is read from the database until the fence is raised",
				"key", in.list[i].Key, "committed", o == committed, "err", err)
		case o == committed:
			b := &in.missed.all[i-len(in.list)]
			stale = append(stale, string(b.req.Key))
			c.owe(string(b.req.Key), debt{nonce: b.nonce})
		}
	}
	if in.missed != nil && o == committed {
		c.reportWithout(in.missed, stale)
	}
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
				"shard", fe.Shard, "fence", fe.Row, "err", err)
		}
		return err
	}
	return nil
}
