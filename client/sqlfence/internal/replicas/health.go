package replicas

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
)

const (
	// maxFailures in a row make loads avoid a replica.
	maxFailures = 3
	// The pause before a probe doubles until a load has succeeded.
	minPause = 25 * time.Millisecond
	maxPause = time.Second
)

// health decides whether loads try a replica. Only loads start probes, so an idle program needs no goroutine.
type health struct {
	number int // of the replica, for the log

	mu        sync.Mutex
	failures  int
	cause     scope.Place // of the last failure
	pause     time.Duration
	nextProbe time.Time
	probing   bool
	logged    map[problem]bool
}

type problem struct {
	place scope.Place
	cure  string
}

func placeOf(replicaErr error) scope.Place {
	switch {
	case replicaErr == nil:
		return scope.OnReplica
	case replicaErr == errLagging:
		return scope.Lagging
	case errors.As(replicaErr, new(*warning.Cured)):
		return scope.Unproven
	}
	return scope.Failed
}

// status returns scope.OnReplica, or why loads avoid the replica. With probe, the caller must call probed later.
func (h *health) status(now time.Time) (_ scope.Place, probe bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failures < maxFailures {
		return scope.OnReplica, false
	}
	probe = !h.probing && !now.Before(h.nextProbe)
	if probe {
		h.probing = true
	}
	return h.cause, probe
}

// loaded records the outcome of a load on the replica. Once loads avoid the replica, only a probe counts.
func (h *health) loaded(replicaErr error, now time.Time, log *slog.Logger) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.failures == maxFailures:
	case replicaErr == nil:
		h.failures, h.pause = 0, 0
	case h.failures == maxFailures-1, placeOf(replicaErr) == scope.Unproven, errors.Is(replicaErr, errNoAnswer):
		h.avoid(replicaErr, now, log)
	default:
		h.failures++
	}
}

// probed records the outcome of a probe. After a success, one more failure is enough.
func (h *health) probed(replicaErr error, now time.Time, log *slog.Logger) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.probing = false
	if replicaErr == nil {
		h.failures = maxFailures - 1
	} else {
		h.avoid(replicaErr, now, log)
	}
}

func (h *health) avoid(replicaErr error, now time.Time, log *slog.Logger) {
	h.failures, h.cause = maxFailures, placeOf(replicaErr)
	h.pause = min(max(2*h.pause, minPause), maxPause)
	h.nextProbe = now.Add(h.pause)

	p := problem{h.cause, "none; loads return when the replica has recovered"}
	if cured, ok := errors.AsType[*warning.Cured](replicaErr); ok {
		p.cure = cured.Cure
	}
	if h.logged[p] {
		return
	}
	if h.logged == nil {
		h.logged = make(map[problem]bool)
	}
	h.logged[p] = true
	log.Warn("leasecache: loads avoid a replica", "replica", h.number, "error", replicaErr, "cure", p.cure)
}
