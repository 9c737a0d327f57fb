package fencing

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
)

const (
	// tickEvery is a little less than a second, because pgx pings a connection that has rested for one.
	tickEvery = 950 * time.Millisecond
	// inUseFor is how long the timer runs after a read. It is above confirmedFor, so a read that finds the timer stopped would
	// wait for the database in any case.
	inUseFor = time.Minute
)

// timer repeats the client's questions to its database, while the client is in use.
type timer struct {
	reader  atomic.Pointer[context.Context] // that of a read since the last tick, or nil
	running atomic.Bool
}

// asks reports whether the client has questions for its database.
func (f *Fences) asks() bool { return f.checker != nil || f.history.historian != nil }

// noteRead keeps the timer running. It returns the probe for which the read must wait, or nil.
func (f *Fences) noteRead(ctx context.Context, now time.Time) *probe {
	if t := &f.timer; t.reader.Load() == nil {
		t.reader.Store(new(ctx))
		if t.running.CompareAndSwap(false, true) {
			f.config.Router.Go(f.runTimer)
		}
	}
	return f.awaitedProbe(ctx, now)
}

// runTimer passes the values of the last reader's context on, because a hook of the pool may need them.
func (f *Fences) runTimer() {
	open, t := f.config.Router.Context(), &f.timer
	ctx := open
	for lastRead := time.Now(); nap.Sleep(open, tickEvery) == nil; {
		if reader := t.reader.Swap(nil); reader != nil {
			ctx = *reader
			lastRead = time.Now()
			f.checkAgain(ctx, confirmEvery)
		}
		if time.Since(lastRead) >= inUseFor && t.stop() {
			return
		}
		f.probeIfDue(ctx)
	}
}

// stop reports whether the goroutine of the timer may end. A read may have come just now, and have found it running.
func (t *timer) stop() bool {
	t.running.Store(false)
	return t.reader.Load() == nil || !t.running.CompareAndSwap(false, true)
}

// checkAgain repeats the checks of the fence and the identity in the background, if they have at least that age.
func (f *Fences) checkAgain(ctx context.Context, age time.Duration) {
	if a := f.installed.last.Load(); a != nil && time.Since(a.at) >= age {
		f.askInstalled(ctx, a.of, a, f.config.RequestTimeout)
	}
	if known := f.ownership.confirmed.Load(); known != nil && time.Since(known.at) >= age {
		f.askOwnership(ctx, known.cluster) // the cache may have evicted the identity, and taken another
	}
}
