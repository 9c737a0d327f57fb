package fencing

import (
	"context"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/nap"
)

// Historian tells the histories of one database apart.
type Historian interface {
	// History returns a text that changes when the primary may have lost commits, and not in a clean restart. It is empty if the
	// server does not tell.
	History(ctx context.Context) (string, error)
}

// Handle is embedded in a fence, through an unexported alias. Its method is private to this package, so the fence's API gains no name.
type Handle struct{ h Historian }

// NewHandle returns the Handle of a fence whose database has a Historian.
func NewHandle(h Historian) Handle { return Handle{h} }

func (h Handle) historian() Historian { return h.h }

// historianOf returns nil unless the Fencer has one.
func historianOf(fencer Fencer) Historian {
	if handle, ok := fencer.(interface{ historian() Historian }); ok {
		return handle.historian()
	}
	return nil
}

// failoverWatch remembers the history of the database. The client only warns of a new one: it cannot know whether commits were
// lost, and a flush after each planned switchover would end the sessions and locks that are not durable.
type failoverWatch struct {
	historian Historian // may be nil

	mu      sync.Mutex // held during a question
	history string     // empty until the server has told one
	// A server that has never told is asked ever more rarely, because each question may leave an error in its log.
	failures       int
	pause, skipped int // in checks of the fence
}

const (
	// longestPause is about an hour of checks.
	longestPause = 180
	// questionDelay lets the read that has caused a check have a small pool first. A short command ends before its first question.
	questionDelay = 200 * time.Millisecond
	// questionGrace is how long Close waits for a question. A cancelled one leaves errors in the logs of servers and poolers.
	questionGrace = 500 * time.Millisecond
)

// watchForFailover follows a check that has found the fence, and so the primary. It asks in the background.
func (f *Fences) watchForFailover(ctx context.Context) {
	if f.failovers.historian == nil {
		return
	}
	open := f.config.Router.Context()
	f.config.Router.Go(func() {
		if nap.Sleep(open, questionDelay) != nil {
			return
		}
		ctx, cancel := context.WithTimeout(scope.WithoutWaiting(context.WithoutCancel(ctx)), slowestLogin)
		defer cancel()
		defer context.AfterFunc(open, func() {
			_ = nap.Sleep(ctx, questionGrace)
			cancel()
		})()
		defer scope.Of(ctx).AwaitCleanup()
		if f.failovers.hasNewHistory(ctx) {
			cause := warning.Failover
			f.config.Warnings.Logger().Warn("leasecache: "+cause.Message, "cause", cause.Name, "cure", cause.Cure)
			_ = f.config.Warnings.Count(cause, "", nil) // the program is right, so even a strict client goes on
		}
	})
}

// hasNewHistory returns true once for each change.
func (w *failoverWatch) hasNewHistory(ctx context.Context) bool {
	if !w.mu.TryLock() {
		return false
	}
	defer w.mu.Unlock()
	if w.history == "" && w.skipped < w.pause {
		w.skipped++
		return false
	}
	history, err := w.historian.History(ctx)
	if err != nil || history == "" {
		w.pause = min(w.failures*w.failures, longestPause)
		w.failures++
		w.skipped = 0
		return false
	}
	before := w.history
	w.history = history
	return before != "" && before != history
}
