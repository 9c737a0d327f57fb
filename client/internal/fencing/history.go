package fencing

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/loglimit"
	"github.com/leasecache/leasecache/internal/nap"
)

// A database that loses commits begins another history. Each read names the sign of that history, and the nodes serve no value
// from before it; see lease.History. This file finds the sign. One question for it is a look.
//
// The promise is that a read has the new sign two seconds after the pool has reached the new primary. So a read needs a look that
// began within reliedFor, and that look has lookPatience to end. The timer begins one at each tick, so only the reads of a new, idle
// or frozen client ever wait. While the database does not answer, reads go on under the last sign.
//
// A look may hang on a dead connection, or the driver may wait for a dead host before it tries the next one. So one look at a time
// is patient, and gets more time after each timeout. While it lasts, short ones try the other connections of the pool.

// historian is a Fencer that tells the histories of one database apart, as sqlfence.Fence does.
type historian interface {
	History(ctx context.Context) (sign uint64, _ error)
}

const (
	reliedFor    = 1500 * time.Millisecond
	lookPatience = 400 * time.Millisecond

	firstPatientLimit = 4 * time.Second        // it doubles up to slowestLogin
	shortLimit        = 800 * time.Millisecond // a short look has ended at the next tick

	// longestPause is for a server that has no sign, because each look may leave an error in its log.
	longestPause = time.Hour
	// lookGrace is how long Close waits for a look. A cancelled one leaves errors in the logs of servers and poolers.
	lookGrace = 500 * time.Millisecond

	// failoversInLog is the most lines in a minute, because the sign of a server may keep changing.
	failoversInLog = 4
)

// history has the sign, and the looks for it.
type history struct {
	historian historian     // nil if the client does not look
	sign      atomic.Uint64 // 0 until the database has told one
	newest    atomic.Pointer[look]
	log       *loglimit.Keyed

	mu             sync.Mutex
	patient, short *look         // those under way, or nil
	patientLimit   time.Duration // 0 is firstPatientLimit
	answered       time.Time     // when the newest look with an answer began
	pause          time.Duration // between two looks, if that is more than a tick
	failingSince   time.Time     // zero if the last look had an answer
	failures       loglimit.Limiter
}

// look is one question for the sign. It does not change after its start.
type look struct {
	began   time.Time
	pause   time.Duration // see history
	awaited bool          // the look before is too old, so reads wait for this one
	first   bool          // no read can have gone on without a sign before it
	cancel  context.CancelFunc
	done    chan struct{} // nil if it asks nothing
}

func (l *look) isReliedOn(now time.Time) bool {
	return l != nil && now.Sub(l.began) < l.pause+reliedFor
}

// awaitedLook returns the look for which a read must wait, or nil.
func (f *Fences) awaitedLook(ctx context.Context, now time.Time) *look {
	h := &f.history
	if h.historian == nil {
		return nil
	}
	l := h.newest.Load()
	if !l.isReliedOn(now) {
		l = f.beginLook(ctx, l)
	}
	if !l.awaited || now.Sub(l.began) >= lookPatience {
		return nil
	}
	select {
	case <-l.done:
		return nil
	default:
		return l
	}
}

// await waits for a look, which may be nil. It leaves half of the time until a reply is due. After an error, the read must not
// use the cache.
func (l *look) await(ctx context.Context, due time.Time) error {
	if l == nil {
		return nil
	}
	patience := time.Until(l.began.Add(lookPatience))
	limit := min(patience, time.Until(due)/2)
	if l.endsWithin(ctx, limit) {
		return nil
	}
	if ctx.Err() == nil && patience > 0 && limit < patience {
		return errFenceSlow
	}
	return ctx.Err()
}

func (l *look) endsWithin(ctx context.Context, limit time.Duration) bool {
	select {
	case <-l.done:
	case <-ctx.Done():
	case <-time.After(limit):
	}
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// awaitAnswer follows another answer of the database. After a slow login, the look for which reads wait gets its patience anew.
func (h *history) awaitAnswer(ctx context.Context) {
	if l := h.newest.Load(); l != nil && l.awaited {
		l.endsWithin(ctx, lookPatience)
	}
}

// lookIfDue is called at each tick. A read may have begun a look since the last one.
func (f *Fences) lookIfDue(ctx context.Context) {
	if l := f.history.newest.Load(); l != nil && time.Since(l.began) >= l.pause+tickEvery/2 {
		f.beginLook(ctx, l)
	}
}

// beginLook returns the look that follows before, which may be nil.
func (f *Fences) beginLook(ctx context.Context, before *look) *look {
	h := &f.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if newest := h.newest.Load(); newest != before {
		return newest
	}
	l := &look{began: time.Now(), pause: h.pause, first: before == nil}
	defer h.newest.Store(l)
	slot, limit := &h.patient, max(h.patientLimit, firstPatientLimit)
	if h.patient != nil {
		slot, limit = &h.short, shortLimit
	}
	if *slot != nil { // the Fencer ignores its context
		return l
	}
	l.awaited = h.pause == 0 && !before.isReliedOn(l.began)
	l.done = make(chan struct{})
	limited, cancel := context.WithTimeout(context.Background(), limit)
	l.cancel = cancel
	if f.config.Router.Go(func() { f.runLook(limited, ctx, l) }) {
		*slot = l
	} else {
		cancel()
		close(l.done)
	}
	return l
}

// lookContext has the program's values of a reader's context, which a hook of the pool may need. It lacks the reader's span, or a
// tracer would add to that request each second.
type lookContext struct {
	context.Context
	reader context.Context
}

func (c lookContext) Value(key any) any {
	if value := c.reader.Value(key); scope.IsOfProgram(key, value) {
		return value
	}
	return c.Context.Value(key)
}

// runLook asks until limited ends. Its second attempt gets past a dead connection.
func (f *Fences) runLook(limited, reader context.Context, l *look) {
	defer l.cancel()
	defer context.AfterFunc(f.config.Router.Context(), func() {
		_ = nap.Sleep(limited, lookGrace)
		l.cancel()
	})()
	ctx := scope.WithoutWaiting(lookContext{limited, reader})
	sign, err := f.history.historian.History(ctx)
	if err != nil && limited.Err() == nil {
		scope.Of(ctx).AwaitCleanup()
		sign, err = f.history.historian.History(ctx)
	}
	defer scope.Of(ctx).AwaitCleanup()

	h := &f.history
	h.mu.Lock()
	defer h.mu.Unlock()
	defer close(l.done)
	h.end(l, limited.Err() == context.DeadlineExceeded)
	switch {
	case l.began.Before(h.answered): // its answer may come from the former primary
	case err != nil:
		f.noteFailedLook(l, err)
	default:
		h.noteAnswer(l, sign)
		f.takeSign(reader, l, sign)
	}
}

// end frees the place of a look.
func (h *history) end(l *look, timedOut bool) {
	if l == h.short {
		h.short = nil
		return
	}
	h.patient = nil
	if timedOut {
		h.patientLimit = min(2*max(h.patientLimit, firstPatientLimit), slowestLogin)
	}
}

// noteAnswer sets the time of the next look. Only a server that has never told a sign, and says that it has none, is asked more rarely.
func (h *history) noteAnswer(l *look, sign uint64) {
	h.answered = l.began
	h.failingSince = time.Time{}
	h.patientLimit = 0
	if h.patient != nil && h.patient.began.Before(l.began) {
		h.patient.cancel()
	}
	pause := time.Duration(0)
	if sign == 0 && h.sign.Load() == 0 {
		pause = min(2*h.pause+tickEvery, longestPause)
	}
	if pause != h.pause {
		h.pause = pause
		h.newest.Store(&look{began: l.began, pause: pause})
	}
}

// takeSign lets the reads name a sign. The first of them waits for the check of the identity; see checkDatabase.
func (f *Fences) takeSign(ctx context.Context, l *look, sign uint64) {
	h := &f.history
	before := h.sign.Load()
	if sign == 0 || sign == before {
		return
	}
	h.sign.Store(sign)
	if !l.first || time.Since(l.began) >= lookPatience {
		f.config.Router.VoidCopies()
	}
	if before == 0 {
		return
	}
	cause := warning.Failover
	if omitted, ok := h.log.Allow("", strconv.FormatUint(sign, 10), time.Now()); ok {
		f.config.Warnings.Logger().Warn("leasecache: "+cause.Message, "cause", cause.Name, "sign", sign, omitted)
	}
	_ = f.config.Warnings.Count(cause, "", nil) // the program is right, so even a strict client goes on
	f.checkAgain(ctx, 0)
}

// noteFailedLook logs looks that keep failing while the database answers other questions. An outage has its own messages.
func (f *Fences) noteFailedLook(l *look, err error) {
	h := &f.history
	if h.failingSince.IsZero() {
		h.failingSince = l.began
	}
	found := f.installed.found.Load()
	answersOthers := found != nil && found.Sub(h.failingSince) >= confirmEvery/2 && !l.began.Before(*found)
	isClosed := f.config.Router.Context().Err() != nil
	if !answersOthers || isClosed {
		return
	}
	if omitted, ok := h.failures.Allow(time.Now()); ok {
		f.config.Warnings.Logger().Warn("leasecache: the database does not tell its history, so a failover would go unnoticed",
			"error", err, omitted)
	}
}
