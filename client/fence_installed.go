package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
)

// FenceChecker is an optional interface of Options.Fencer. A client whose Fencer has it caches nothing and
// opens no intents in a cluster whose fence is not installed. That matters when a cache was lost, and comes
// back as a new cluster: a writer of the old cluster may still commit, and the new one would keep the row
// from before that commit.
//
// No client can know whether a writer of the old cluster is left. `leasectl fence install --retire` waits for
// them, and then installs the fence of the new one.
type FenceChecker interface {
	// Installed returns nil if the fence has a row for each shard of the cluster, and no writer of an earlier cluster can
	// commit. If the rows exist but such a writer may commit, the error wraps ErrMustNotFill; if the cluster itself is
	// retired, ErrRetired. A client in use asks again every 20 seconds.
	Installed(ctx context.Context, cluster string, shards uint32) error
}

// ErrMustNotFill is an error of a FenceChecker: the cluster has its fence, but writers of another cluster may commit. The
// client then fills nothing, but updates still work.
var ErrMustNotFill = errors.New("leasecache: the cache must not be filled")

// ErrRetired is the ErrMustNotFill of a cluster that is retired. Reads bypass it, because its values miss the writes that went
// through its successor.
var ErrRetired = fmt.Errorf("%w or read", ErrMustNotFill)

// successorFinder is a Fencer that knows the clusters which were installed after one, and are not retired.
type successorFinder interface {
	LaterClusters(ctx context.Context, cluster string) ([]string, error)
}

// installation has what the FenceChecker said. One goroutine at a time asks it, and callers wait for that only if they need
// its answer.
type installation struct {
	last atomic.Pointer[fenceAnswer]

	mu     sync.Mutex
	asking chan struct{} // closed when the answer is in last; nil if no goroutine asks

	// Only for the goroutine that asks.
	confirmed string   // the last cluster whose fence was installed
	later     []string // the clusters of the last warning
}

// fenceAnswer is the result of FenceChecker.Installed.
type fenceAnswer struct {
	of  ClusterInfo
	err error // nil, an ErrMustNotFill or an errNoFence
	at  time.Time

	identities []identity // come with the first answer, if the database has told all of them
}

// installed reports whether the answer, which may be nil, says that the fence of this cluster has its rows.
func (a *fenceAnswer) installed(info *ClusterInfo) bool {
	return a != nil && a.of == *info && (a.err == nil || errors.Is(a.err, ErrMustNotFill))
}

const (
	// checkEvery is how often reads ask again while they must not fill. Updates always ask for a missing fence.
	checkEvery = time.Second
	// confirmEvery is how often a client in use asks again, in the background.
	confirmEvery = 20 * time.Second
	// confirmedFor is the age from which a read waits for the new answer. Only an idle client has such an old one.
	confirmedFor = 50 * time.Second
)

var (
	errNoFence         = errors.New("the database did not confirm the fence of cluster")
	errFenceSlow error = routing.BatchError{Err: fmt.Errorf("%w: the database has not confirmed the fence yet", ErrUnavailable)}
)

// noFenceError is an errNoFence that says only what to do.
type noFenceError struct{ cause *warning.Cured }

func (e *noFenceError) Error() string        { return "this cluster has no fence: " + e.cause.Cure }
func (e *noFenceError) Unwrap() error        { return e.cause }
func (e *noFenceError) Is(target error) bool { return target == errNoFence }

// checkFence returns an error if the fence of a cluster is not installed, or if that is unknown. A read also gets
// ErrMustNotFill, and spends at most half of the caller's time.
func (c *Client) checkFence(ctx context.Context, info *ClusterInfo, read bool) error {
	checker, ok := c.o.Fencer.(FenceChecker)
	if !ok {
		return nil
	}
	a := c.installed.last.Load()
	switch {
	case a.installed(info) && (!read || a.err == nil && time.Since(a.at) < confirmedFor):
		if time.Since(a.at) >= confirmEvery {
			c.askFence(ctx, checker, info, a, c.o.RequestTimeout)
		}
		return nil
	case read && a != nil && a.of == *info && time.Since(a.at) < checkEvery:
		return a.err
	}
	limit := 2 * c.o.RequestTimeout // the question itself ends earlier
	if end, ok := ctx.Deadline(); ok && read {
		limit = min(limit, time.Until(end)/2)
	}
	select {
	case <-c.askFence(ctx, checker, info, a, c.o.RequestTimeout):
	case <-time.After(limit):
	case <-ctx.Done():
		return ctx.Err()
	}
	switch a = c.installed.last.Load(); {
	case !read && a.installed(info):
		return nil
	case a == nil || a.of != *info || a.err == nil && time.Since(a.at) >= confirmedFor:
		return fmt.Errorf("%w %s: %w", errNoFence, info.ID, context.DeadlineExceeded)
	}
	return a.err
}

// askFence asks the database for a newer answer than known, unless that is under way or has happened. The question outlives
// its caller, so that it gets its answer even if all callers have short deadlines. The channel is closed after the answer.
func (c *Client) askFence(ctx context.Context, checker FenceChecker, info *ClusterInfo, known *fenceAnswer, limit time.Duration) <-chan struct{} {
	s := &c.installed
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asking != nil {
		return s.asking
	}
	done := make(chan struct{})
	ask := func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		defer cancel()
		defer context.AfterFunc(c.router.Context(), cancel)()
		answer := c.surveyDatabase(ctx, checker, info, known)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.last.Store(answer)
		s.asking = nil
		close(done)
	}
	if s.last.Load() == known && c.router.Go(ask) {
		s.asking = done
	} else {
		close(done)
	}
	return done
}

// surveyDatabase returns the answer that follows before. All reads of a new client wait for the first one, so it asks its
// questions at once, and connects to the nodes meanwhile.
func (c *Client) surveyDatabase(ctx context.Context, checker FenceChecker, info *ClusterInfo, before *fenceAnswer) *fenceAnswer {
	answer := &fenceAnswer{of: *info}
	findLater := sync.OnceValue(func() []string { return c.laterClusters(scope.WithoutWaiting(ctx), info.ID) })
	var others sync.WaitGroup
	if before == nil {
		c.router.Go(func() { _ = c.router.ConnectAll(c.router.Context(), c.keepsCopies(), routing.ReadLane) }) // requests report errors
		others.Go(func() { findLater() })
		others.Go(func() {
			if all, complete := c.identities(ctx); complete {
				answer.identities = all
			}
		})
	}
	err := checker.Installed(scope.WithoutWaiting(ctx), info.ID, info.Shards)
	others.Wait()
	if before == nil && isUnanswered(err) && ctx.Err() == nil { // the other questions may have taken the role's last connections
		err = checker.Installed(scope.WithoutWaiting(ctx), info.ID, info.Shards)
	}
	answer.err = c.confirmFence(ctx, info, before, err)
	if answer.err == nil {
		c.warnOfLaterClusters(info.ID, findLater())
	}
	answer.at = time.Now()
	return answer
}

// isUnanswered reports whether an error of a FenceChecker says nothing about the fence, so that another attempt may succeed.
func isUnanswered(err error) bool {
	return errors.As(err, new(fencing.Unanswered)) || errors.As(err, new(net.Error)) || isContextEnd(err)
}

// confirmFence takes the error of Installed. It returns the error for the answer that follows before, and logs what has changed.
func (c *Client) confirmFence(ctx context.Context, info *ClusterInfo, before *fenceAnswer, err error) error {
	var was error
	if before != nil && before.of == *info {
		was = before.err
	}
	switch {
	case err == nil:
		if c.installed.confirmed = info.ID; was != nil {
			c.warnings.Logger().Info("leasecache: the fence is installed; the cache is used again", "cluster", info.ID)
		}
		return nil
	case errors.Is(err, ErrMustNotFill):
		if was == nil || was.Error() != err.Error() {
			c.warnings.Logger().Warn("leasecache: the fence is installed, but nothing is cached", "error", err)
		}
		return err
	case before.installed(info):
		return was // an outage of the database must not switch the cache off, or a retired one on
	case ctx.Err() != nil && !isContextEnd(err):
		err = fmt.Errorf("%w: %w", ctx.Err(), err) // some drivers have their own error for that
	}
	cured, hasCure := errors.AsType[*warning.Cured](err)
	switch old := c.installed.confirmed; {
	case hasCure:
		err = &noFenceError{cured}
	case isUnanswered(err):
		err = fmt.Errorf("%w %s: %w", errNoFence, info.ID, err)
	case old != "":
		err = fmt.Errorf("%w %s: run `leasectl fence install --retire %s`, with --postgres, --mysql or --sqlite: %w", errNoFence, info.ID, old, err)
	default:
		err = fmt.Errorf("%w %s: run `leasectl fence install` with --postgres, --mysql or --sqlite (after a lost data directory: `leasectl fence install --retire OLD-CLUSTER-ID`): %w",
			errNoFence, info.ID, err)
	}
	isNew := was == nil || isUnanswered(was) && !isUnanswered(err)
	switch {
	case !isNew || c.router.Context().Err() != nil:
	case isUnanswered(err):
		c.warnings.Logger().Warn("leasecache: nothing is cached and no update is possible until the database answers", "error", err)
	default:
		c.warnings.Logger().Warn("leasecache: nothing is cached and no update is possible until the fence is installed", "error", err)
	}
	return err
}

// laterClusters returns the known ones if the database does not tell, because the next question follows soon.
func (c *Client) laterClusters(ctx context.Context, cluster string) []string {
	if finder, ok := c.o.Fencer.(successorFinder); ok {
		if later, err := finder.LaterClusters(ctx, cluster); err == nil {
			return later
		}
	}
	return c.installed.later
}

// warnOfLaterClusters only warns, because one stray installation must not switch a cache off.
func (c *Client) warnOfLaterClusters(cluster string, later []string) {
	if slices.Equal(later, c.installed.later) {
		return
	}
	if c.installed.later = later; len(later) > 0 {
		c.warnings.Logger().Warn("leasecache: another cluster was installed in this database after this one; writes through it leave old values here",
			"cluster", cluster, "cure", "if that cluster is not in use, run `leasectl fence install --retire "+strings.Join(later, ",")+"`")
	}
}

// admitRead returns an error if a read must not use the cache: the client is closing, the cluster is retired or the database
// is still to say so, or the cluster caches another database. If the fence is merely missing, or the database is down, it turns the
// read into one that gets no lease, and so fills nothing. It admits all other requests.
func (c *Client) admitRead(ctx context.Context, on *conn.Conn, r *protocol.Request, due time.Time) error {
	if r.Verb != protocol.VerbLG || r.Peek && !r.Echo.Wants('v') && !r.Echo.Wants('i') {
		return nil
	}
	if c.closing.Load() {
		return &TransportError{Addr: on.Addr, Err: ErrClosed}
	}
	if _, ok := c.o.Fencer.(FenceChecker); !ok {
		return nil
	}
	cluster, err := c.router.ClusterBy(ctx, on, due)
	if err != nil || reserved.NamesDatabase(string(r.Key)) {
		return err
	}
	info := (*ClusterInfo)(cluster)
	switch err := c.checkFence(ctx, info, true); {
	case err == nil:
		return c.checkDatabase(ctx, info)
	case errors.Is(err, ErrRetired):
		return err
	case isContextEnd(err):
		return cmp.Or(ctx.Err(), errFenceSlow)
	}
	r.Peek, r.Wait = true, 0
	return nil
}

// unfenced counts a read that fills nothing because of the fence. confirmFence has logged the reason.
func (c *Client) unfenced(kind string) error {
	if a := c.installed.last.Load(); a != nil && a.err != nil {
		return c.warnings.Count(warning.NoFence, kind, errors.New(a.err.Error())) // a driver's error must not pass for the loader's
	}
	return nil
}
