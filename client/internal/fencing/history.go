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
)

// A database that loses commits begins another history. Each read names the sign of that history, and the nodes serve no value
// from before it; see lease.History. This file finds the sign. One question for it is a probe.
//
// The promise is that a read has the new sign two seconds after the pool has reached the new primary. So a read needs a
// probe that began within reliedFor, and that probe has probePatience to end. The timer begins one at each tick, so
// only the reads of a new, idle or frozen client ever wait. While the database does not answer, reads go on under the
// last sign.
//
// A probe may hang on a dead connection, or the driver may wait for a dead host before it tries the next one. So one
// probe at a time is patient, and gets more time after each timeout. While it lasts, short ones try the other
// connections of the pool.

// historian is a Fencer that tells the histories of one database apart, as sqlfence.Fence does.
type historian interface {
	History(ctx context.Context) (sign uint64, _ error)
}

const (
	reliedFor     = 1500 * time.Millisecond
	probePatience = 400 * time.Millisecond

	firstPatientLimit = 4 * time.Second        // it doubles up to slowestLogin
	shortLimit        = 800 * time.Millisecond // a short probe has ended at the next tick

	// longestPause is for a server that has no sign, because each probe may leave an error in its log.
	longestPause = time.Hour
	// probeGrace is how long Close waits for a probe. A cancelled one leaves errors in the logs of servers and poolers.
	probeGrace = 500 * time.Millisecond

	// failoversInLog is the most lines in a minute, because the sign of a server may keep changing.
	failoversInLog = 4
)

// history has the sign, and the probes for it.
type history struct {
	historian historian     // nil if the client does not probe
	sign      atomic.Uint64 // 0 until the database has told one
	newest    atomic.Pointer[probe]
	log       *loglimit.Keyed

	patient, short question

	mu           sync.Mutex
	patientLimit time.Duration // 0 is firstPatientLimit
	answered     time.Time     // when the newest probe with an answer began
	pause        time.Duration // between two probes, if that is more than a tick
	failingSince time.Time     // zero if the last probe had an answer
	failures     loglimit.Limiter
}

// probe is one question for the sign. It does not change after its start.
type probe struct {
	began   time.Time
	pause   time.Duration // see history
	awaited bool          // the probe before is too old, so reads wait for this one
	first   bool          // no read can have gone on without a sign before it

	*attempt // nil if it asks nothing
}

func (p *probe) isReliedOn(now time.Time) bool {
	return p != nil && now.Sub(p.began) < p.pause+reliedFor
}

// awaitedProbe returns the probe for which a read must wait, or nil.
func (f *Fences) awaitedProbe(ctx context.Context, now time.Time) *probe {
	h := &f.history
	if h.historian == nil {
		return nil
	}
	p := h.newest.Load()
	if !p.isReliedOn(now) {
		p = f.beginProbe(ctx, p)
	}
	if !p.awaited || now.Sub(p.began) >= probePatience || p.hasEnded() {
		return nil
	}
	return p
}

// await waits for a probe, which may be nil. It leaves half of the time until a reply is due. After an error, the read must not
// use the cache.
func (p *probe) await(ctx context.Context, due time.Time) error {
	if p == nil {
		return nil
	}
	patience := time.Until(p.began.Add(probePatience))
	limit := min(patience, time.Until(due)/2)
	if p.endsWithin(ctx, limit) {
		return nil
	}
	if ctx.Err() == nil && patience > 0 && limit < patience {
		return errFenceSlow
	}
	return ctx.Err()
}

// awaitAnswer waits for the probe that reads are waiting for, once the database has answered another question. After a
// slow login, the probe for which reads wait gets its patience anew.
func (h *history) awaitAnswer(ctx context.Context) {
	if p := h.newest.Load(); p != nil && p.awaited {
		p.endsWithin(ctx, probePatience)
	}
}

// probeIfDue begins a probe if the last one is old enough. The timer calls it at each tick. A read may have begun a
// probe since the last one.
func (f *Fences) probeIfDue(ctx context.Context) {
	if p := f.history.newest.Load(); p != nil && time.Since(p.began) >= p.pause+tickEvery/2 {
		f.beginProbe(ctx, p)
	}
}

// beginProbe returns the probe that follows before, which may be nil.
func (f *Fences) beginProbe(ctx context.Context, before *probe) *probe {
	h := &f.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if newest := h.newest.Load(); newest != before {
		return newest
	}
	p := &probe{began: time.Now(), pause: h.pause, first: before == nil}
	defer h.newest.Store(p)
	q, limit := &h.patient, max(h.patientLimit, firstPatientLimit)
	if h.patient.underWay() != nil {
		q, limit = &h.short, shortLimit
	}
	a, isNew := q.begin(f.config.Router, probeContext{context.Background(), ctx}, limit, func(limited context.Context, a *attempt) {
		f.runProbe(limited, ctx, p, a)
	})
	if isNew { // otherwise the Fencer ignores its context
		p.attempt = a
		p.awaited = h.pause == 0 && !before.isReliedOn(p.began)
	}
	return p
}

// probeContext has the program's values of a reader's context, which a hook of the pool may need. It lacks the reader's
// span, or a tracer would add to that request each second.
type probeContext struct {
	context.Context
	reader context.Context
}

func (c probeContext) Value(key any) any {
	if value := c.reader.Value(key); scope.IsOfProgram(key, value) {
		return value
	}
	return c.Context.Value(key)
}

// runProbe asks until limited ends. Its second attempt gets past a dead connection.
func (f *Fences) runProbe(limited, reader context.Context, p *probe, a *attempt) {
	ctx := scope.WithoutWaiting(limited)
	sign, err := f.history.historian.History(ctx)
	if err != nil && limited.Err() == nil {
		scope.Of(ctx).AwaitCleanup()
		sign, err = f.history.historian.History(ctx)
	}
	defer scope.Of(ctx).AwaitCleanup()

	h := &f.history
	h.mu.Lock()
	defer h.mu.Unlock()
	defer a.end() // reads do not wait for the cleanup
	if a.of == &h.patient && limited.Err() == context.DeadlineExceeded {
		h.patientLimit = min(2*max(h.patientLimit, firstPatientLimit), slowestLogin)
	}
	switch {
	case p.began.Before(h.answered): // its answer may come from the former primary
	case err != nil:
		f.noteFailedProbe(p, err)
	default:
		h.noteAnswer(p, sign)
		f.takeSign(reader, p, sign)
	}
}

// noteAnswer sets the time of the next probe. Only a server that has never told a sign, and says that it has none, is
// asked more rarely.
func (h *history) noteAnswer(p *probe, sign uint64) {
	h.answered = p.began
	h.failingSince = time.Time{}
	h.patientLimit = 0
	older := h.patient.underWay()
	if older != nil && older.began.Before(p.began) {
		older.cancel()
	}
	pause := time.Duration(0)
	if sign == 0 && h.sign.Load() == 0 {
		pause = min(2*h.pause+tickEvery, longestPause)
	}
	if pause != h.pause {
		h.pause = pause
		h.newest.Store(&probe{began: p.began, pause: pause})
	}
}

// takeSign lets the reads name a sign. The first of them waits for the check of the identity; see checkDatabase.
func (f *Fences) takeSign(ctx context.Context, p *probe, sign uint64) {
	h := &f.history
	before := h.sign.Load()
	if sign == 0 || sign == before {
		return
	}
	h.sign.Store(sign)
	if !p.first || time.Since(p.began) >= probePatience {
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

// noteFailedProbe logs probes that keep failing while the database answers other questions. An outage has its own messages.
func (f *Fences) noteFailedProbe(p *probe, err error) {
	h := &f.history
	if h.failingSince.IsZero() {
		h.failingSince = p.began
	}
	found := f.installed.found.Load()
	answersOthers := found != nil && found.Sub(h.failingSince) >= confirmEvery/2 && !p.began.Before(*found)
	isClosed := f.config.Router.Context().Err() != nil
	if !answersOthers || isClosed {
		return
	}
	if omitted, ok := h.failures.Allow(time.Now()); ok {
		f.config.Warnings.Logger().Warn("leasecache: the database does not tell its history, so a failover would go unnoticed",
			"error", err, omitted)
	}
}
