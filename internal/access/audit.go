package access

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// Audit records refusals and administrative acts. from is the client's address, and user is empty if it is not known.
// args are slog's pairs, and never have a secret or a value.
type Audit struct {
	log      *slog.Logger
	refused  atomic.Uint64
	anyLevel atomic.Bool // the log's level hides no record: the node is exposed, or the cluster has had users

	mu       sync.Mutex
	quotas   map[auditSource]auditQuota
	recorded map[auditSource]time.Time
}

// Lines that any client can cause are limited, for each source by itself, so that a flood neither fills the disk nor hides
// other clients.
const (
	auditLines  = 20
	auditWindow = time.Minute
)

type auditSource struct {
	event, user string
	from        netip.Addr
}

type auditQuota struct {
	since time.Time
	lines int
}

// Refusal records that a client was not allowed something.
func (a *Audit) Refusal(event, user, from string, args ...any) {
	a.refused.Add(1)
	a.limited(slog.LevelWarn, event, user, from, args)
}

// Refusals returns the number of refusals since the start, also of those without a line.
func (a *Audit) Refusals() uint64 { return a.refused.Load() }

// Act records an administrative act. None of a known user is left out.
func (a *Audit) Act(event, user, from string, args ...any) {
	if user == "" {
		a.limited(slog.LevelInfo, event, user, from, args)
		return
	}
	a.Change(event, user, from, args...)
}

// OnceAMinute is Act for a read that a program repeats. It leaves out a record that equals one of the last minute.
func (a *Audit) OnceAMinute(event, user, from string, args ...any) {
	record := auditSource{fmt.Sprint(event, args), user, Source(from)}
	a.mu.Lock()
	isNew := time.Since(a.recorded[record]) >= auditWindow
	if isNew {
		putBounded(&a.recorded, record, time.Now())
	}
	a.mu.Unlock()
	if isNew {
		a.Act(event, user, from, args...)
	}
}

// Change records an act that is never left out, so that a client without a login cannot hide it behind others.
func (a *Audit) Change(event, user, from string, args ...any) {
	a.write(slog.LevelInfo, event, user, from, args)
}

func (a *Audit) limited(level slog.Level, event, user, from string, args []any) {
	source := auditSource{event, user, Source(from)}
	a.mu.Lock()
	q := a.quotas[source]
	if time.Since(q.since) >= auditWindow {
		if q.lines > auditLines {
			args = append(args, "not_logged", q.lines-auditLines)
		}
		q = auditQuota{since: time.Now()}
	}
	q.lines++
	putBounded(&a.quotas, source, q)
	a.mu.Unlock()
	if q.lines <= auditLines {
		a.write(level, event, user, from, args)
	}
}

func (a *Audit) write(level slog.Level, event, user, from string, args []any) {
	if ctx := context.Background(); a.anyLevel.Load() || a.log.Enabled(ctx, level) {
		r := slog.NewRecord(time.Now(), level, event, 0)
		r.Add("user", user, "from", from)
		r.Add(args...)
		_ = a.log.Handler().Handle(ctx, r) // there is no other place to report to
	}
}
