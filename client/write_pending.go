package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/protocol"
)

// pendingInvalidations has the invalidations that have failed, and the keys that were written without the cache, until the cache
// has acknowledged or rejected a request for each.
//
//	1: R fills v1. 2: W alone is cut off from the cache, and commits v2 without an intent. 3: Update returns,
//	and R still hits v1. 4: W reaches the cache again, an hour later, and does not write. R must load v2.
type pendingInvalidations struct {
	keys, groups pendingSet
	writers      atomic.Int64 // the running write functions whose invalidations must be repeated after their commit
	dropped      loglimit.Limiter
}

// pendingSet has one goroutine that repeats its requests, as long as there are any.
type pendingSet struct {
	limit, batch int
	send         func(context.Context, []target, []pendingEntry) []error // once; it may change the entries

	mu      sync.Mutex
	entries map[target]pendingEntry
	writes  uint64
	busy    bool // the goroutine runs
}

// target is a key, a tag or a prefix, with the verb that invalidates it.
type target struct {
	verb protocol.Verb
	name string
	// isLowLevel means that the program has spelled the name itself. Only then may it remove durable values: a typed cache
	// can have the name of another program's store.
	isLowLevel bool
}

// rowKey returns the target for a key whose value is a copy of a row.
func rowKey(key string) target { return target{verb: protocol.VerbLD, name: key} }

func (t target) request() *protocol.Request {
	return &protocol.Request{Verb: t.verb, Key: []byte(t.name), OnlyRows: !t.isLowLevel}
}

// pendingEntry describes the request that the cache must still get for a target.
type pendingEntry struct {
	nonce string // of the intent that a lost request may have opened; empty after an invalidation
	// doubt is the length of the intent to open if the outcome of the write is unknown. It is left open, so
	// that readers fence before they fill the key. Otherwise the write has ended, and the key is invalidated.
	doubt    time.Duration
	arrivals int // see sweep
	// write counts the writes of the set, so that the reply to a request does not settle a later write:
	//
	//	1: the request is executed. 2: R fills v2. 3: W commits v3, and its Invalidate fails. 4: the reply arrives.
	write uint64
}

var (
	errNotRemembered = errors.New("the invalidation is not remembered")
	errTooManyLeft   = fmt.Errorf("%w, because too many others wait for the cache", errNotRemembered)
	errNoneToRepeat  = fmt.Errorf("%w, because the client is closed", errNotRemembered)
)

func (w *writePath) initPending() {
	w.pending.keys = pendingSet{limit: 1 << 20, batch: 1000, send: w.sendKeys}
	w.pending.groups = pendingSet{limit: 1 << 16, batch: sweepBatch, send: w.sendGroups}
}

func (e pendingEntry) request(key target) *protocol.Request {
	if e.nonce == "" {
		return key.request()
	}
	r := &protocol.Request{Verb: protocol.VerbLA, Key: []byte(key.name), Nonce: []byte(e.nonce)}
	if e.doubt > 0 {
		r.Verb, r.FencedWriter, r.LeaseFor = protocol.VerbLW, true, e.doubt
	}
	return r
}

// rememberAfter remembers an invalidation that has failed with err, unless the cache has rejected it. It returns the caller's error.
func (w *writePath) rememberAfter(err error, t target, arrivals int) error {
	if isRejected(err) {
		return err
	}
	if refusal := w.remember(t, pendingEntry{arrivals: arrivals}); refusal != nil {
		return fmt.Errorf("%w; %w", err, refusal)
	}
	return err
}

// graver returns one of the errors of a call, and prefers one that leaves the invalidation to the caller.
func graver(a, b error) error {
	if a == nil || errors.Is(b, errNotRemembered) {
		return b
	}
	return a
}

// invalidateLater is remember for an update, whose error says only what has become of the write.
func (w *writePath) invalidateLater(t target, e pendingEntry) {
	if err := w.remember(t, e); err != nil {
		w.logDropped(t, err)
	}
}

func (w *writePath) logDropped(t target, err error) {
	if omitted, ok := w.pending.dropped.Allow(time.Now()); ok {
		w.o.Logger.Warn("leasecache: an invalidation was given up; its values may be old until they expire",
			"name", warning.WithoutID(t.name), "error", err, omitted)
	}
}

// remember adds an entry. A write of unknown outcome may still be committed, so its request is not replaced. Nor does an
// invalidation replace the end of an intent, which invalidates too.
func (w *writePath) remember(t target, e pendingEntry) error {
	s := &w.pending.groups
	if t.verb == protocol.VerbLD {
		s = &w.pending.keys
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old, known := s.entries[t]
	switch {
	case w.router.Context().Err() != nil:
		return errNoneToRepeat
	case !known && len(s.entries) == s.limit:
		return errTooManyLeft
	case old.doubt > 0, e.nonce == "":
		e.nonce, e.doubt = old.nonce, old.doubt
	}
	s.writes++
	e.write = s.writes
	if s.entries == nil {
		s.entries = make(map[target]pendingEntry)
	}
	s.entries[t] = e
	if !s.busy {
		s.busy = w.router.Go(func() { w.repeatPending(s) })
	}
	return nil
}

// repeatPending repeats the requests until each has a reply.
func (w *writePath) repeatPending(s *pendingSet) {
	ctx := w.router.Context()
	for pauses := (routing.Backoff{}); s.staysBusy() && pauses.Wait(ctx, w.router, routing.Unlimited); {
		if w.sendPending(ctx, s) {
			pauses = routing.Backoff{}
		}
	}
}

// staysBusy reports whether invalidations are still pending. It returns false if the goroutine must end.
func (s *pendingSet) staysBusy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = len(s.entries) > 0
	if !s.busy {
		s.entries = nil
	}
	return s.busy
}

// sendPending sends batches until one has an entry without a reply. It reports whether any entry has got one.
func (w *writePath) sendPending(ctx context.Context, s *pendingSet) (progress bool) {
	for failed := false; !failed; {
		targets, entries := s.some()
		if len(targets) == 0 {
			break
		}
		for i, err := range s.send(ctx, targets, entries) {
			isSettled := err == nil || isRejected(err)
			s.update(targets[i], entries[i], isSettled)
			progress, failed = progress || isSettled, failed || !isSettled
			if err == nil {
				w.stats.invalidations.Add(1)
			} else if isSettled {
				w.logDropped(targets[i], err)
			}
		}
	}
	return progress
}

// some returns entries to send together.
func (s *pendingSet) some() (targets []target, entries []pendingEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t, e := range s.entries {
		targets, entries = append(targets, t), append(entries, e)
		if len(targets) == s.batch {
			break
		}
	}
	return targets, entries
}

// update removes or changes an entry, unless its target was written again meanwhile.
func (s *pendingSet) update(t target, e pendingEntry, isSettled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.entries[t].write != e.write:
	case isSettled:
		delete(s.entries, t)
	default:
		s.entries[t] = e
	}
}

func (s *pendingSet) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.entries)
}

func (w *writePath) sendKeys(ctx context.Context, keys []target, entries []pendingEntry) []error {
	reqs, errs := make([]*protocol.Request, len(keys)), make([]error, len(keys))
	for i, key := range keys {
		reqs[i] = entries[i].request(key)
	}
	w.round(ctx, reqs, indexes(len(keys)), errs, func(on *conn.Conn, i int, rep *conn.Reply) error {
		if reqs[i].Verb == protocol.VerbLA {
			return endError(on, rep)
		}
		return ackError(on, i, rep)
	})
	return errs
}

func (w *writePath) sendGroups(ctx context.Context, groups []target, entries []pendingEntry) []error {
	sweeps, errs := make([]sweep, len(groups)), make([]error, len(groups))
	for i, group := range groups {
		sweeps[i] = sweep{group, entries[i].arrivals}
	}
	w.sweepOnce(ctx, sweeps, indexes(len(groups)), errs)
	for i := range entries {
		entries[i].arrivals = sweeps[i].arrivals
	}
	return errs
}

// finishPending delivers the pending invalidations during Close, for at most limit. It sends the entries itself, because their
// goroutines may be in a long pause.
func (w *writePath) finishPending(limit time.Duration) {
	const pause = 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(w.router.Context(), limit)
	defer cancel()
	var sending sync.WaitGroup
	for _, s := range []*pendingSet{&w.pending.keys, &w.pending.groups} {
		sending.Go(func() {
			for (w.pending.writers.Load() > 0 || s.count() > 0) && nap.Sleep(ctx, pause) == nil {
				w.sendPending(ctx, s)
			}
		})
	}
	sending.Wait()
}

// unfinished returns the error of Close.
func (p *pendingInvalidations) unfinished() error {
	if n := p.writers.Load(); n > 0 {
		return fmt.Errorf("leasecache: the client was closed during %d write functions, and cannot repeat their invalidations "+
			"after the commit; values may be old until they expire", n)
	}
	if n := p.keys.count() + p.groups.count(); n > 0 {
		return fmt.Errorf("%w: the client was closed before %d invalidations were acknowledged; values may be old until they expire",
			ErrUnavailable, n)
	}
	return nil
}
