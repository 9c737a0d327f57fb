package fencing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/client/internal/warning"
)

// checker is client.FenceChecker.
type checker interface {
	Installed(ctx context.Context, cluster string, shards uint32) error
}

// These are the errors of package client with the same names.
var (
	ErrMustNotFill = errors.New("leasecache: the cache must not be filled")
	ErrRetired     = fmt.Errorf("%w or read", ErrMustNotFill)
)

// Unanswered marks an error of Installed that says nothing about the fence, such as a failed login.
type Unanswered struct{ Err error }

func (e Unanswered) Error() string { return e.Err.Error() }
func (e Unanswered) Unwrap() error { return e.Err }

// successorFinder is a Fencer that knows the clusters which were installed after one, and are not retired.
type successorFinder interface {
	LaterClusters(ctx context.Context, cluster string) ([]string, error)
}

// installation has what the checker said. Callers wait for the checker only if they need its answer.
type installation struct {
	question
	last  atomic.Pointer[answer]
	found atomic.Pointer[time.Time] // when the database has last said that the fence is there

	// Only for the running attempt.
	confirmed string   // the last cluster whose fence was installed
	later     []string // the clusters of the last warning
}

// answer is the result of checker.Installed.
type answer struct {
	of  conn.Cluster
	err error // nil, an ErrMustNotFill or an ErrNoFence
	at  time.Time

	identities []identity // come with the first answer, if the database has told all of them
}

// installed reports whether the answer, which may be nil, says that the fence of this cluster has its rows.
func (a *answer) installed(cluster conn.Cluster) bool {
	return a != nil && a.of == cluster && (a.err == nil || errors.Is(a.err, ErrMustNotFill))
}

const (
	// checkEvery is how often reads ask again while they must not fill. Updates always ask for a missing fence.
	checkEvery = time.Second
	// confirmEvery is how often a client in use asks again, in the background.
	confirmEvery = 20 * time.Second
	// confirmedFor is the age from which a read waits for the new answer. Only an idle client has such an old one.
	confirmedFor = 50 * time.Second
)

// ErrNoFence means that the fence is not installed, or that this is unknown.
var ErrNoFence = errors.New("the database did not confirm the fence of cluster")

// noFenceError is an ErrNoFence that says only what to do.
type noFenceError struct{ cause *warning.Cured }

func (e *noFenceError) Error() string        { return "this cluster has no fence: " + e.cause.Cure }
func (e *noFenceError) Unwrap() error        { return e.cause }
func (e *noFenceError) Is(target error) bool { return target == ErrNoFence }

// checkFence returns an error if the fence of a cluster is not installed, or if that is unknown. A read also gets
// ErrMustNotFill, and spends at most half of the caller's time.
func (f *Fences) checkFence(ctx context.Context, cluster conn.Cluster, read bool) error {
	if f.checker == nil {
		return nil
	}
	a := f.installed.last.Load()
	switch {
	case a.installed(cluster) && (!read || a.err == nil && time.Since(a.at) < confirmedFor):
		if !read && time.Since(a.at) >= confirmEvery { // for reads, the timer asks
			f.askInstalled(ctx, cluster, a, f.config.RequestTimeout)
		}
		return nil
	case read && a != nil && a.of == cluster && time.Since(a.at) < checkEvery:
		return a.err
	}
	limit := 2 * f.config.RequestTimeout // the question itself ends earlier
	if end, ok := ctx.Deadline(); ok && read {
		limit = min(limit, time.Until(end)/2)
	}
	// An update does not accept the failure of an attempt that began before it. That attempt may have
	// spent its time waiting for the connection that the update's previous transaction was holding.
	if older := f.installed.underWay(); !read && older != nil && older.endsWithin(ctx, limit) {
		if a = f.installed.last.Load(); a.installed(cluster) {
			return nil
		}
	}
	if !f.askInstalled(ctx, cluster, a, f.config.RequestTimeout).endsWithin(ctx, limit) && ctx.Err() != nil {
		return ctx.Err()
	}
	switch a = f.installed.last.Load(); {
	case !read && a.installed(cluster):
		return nil
	case a == nil || a.of != cluster || a.err == nil && time.Since(a.at) >= confirmedFor:
		return fmt.Errorf("%w %s: %w", ErrNoFence, cluster.ID, context.DeadlineExceeded)
	}
	return a.err
}

// askInstalled asks the database for a newer answer than known, unless that is under way or has happened.
func (f *Fences) askInstalled(ctx context.Context, cluster conn.Cluster, known *answer, limit time.Duration) *attempt {
	s := &f.installed
	a, _ := s.begin(f.config.Router, ctx, limit, func(ctx context.Context, _ *attempt) {
		if s.last.Load() == known {
			s.last.Store(f.surveyDatabase(ctx, cluster, known))
		}
	})
	return a
}

// surveyDatabase returns the answer that follows before. All reads of a new client wait for the first one, so it asks its
// questions at once, and connects to the nodes meanwhile.
func (f *Fences) surveyDatabase(ctx context.Context, cluster conn.Cluster, before *answer) *answer {
	next := &answer{of: cluster}
	findLater := sync.OnceValue(func() []string { return f.laterClusters(scope.WithoutWaiting(ctx), cluster.ID) })
	var others sync.WaitGroup
	if before == nil {
		f.config.Router.Go(func() {
			_ = f.config.Router.ConnectAll(f.config.Router.Context(), f.config.KeepsCopies(), routing.ReadLane)
		}) // requests report errors
		others.Go(func() { findLater() })
		others.Go(func() {
			if all, complete := f.identities(ctx); complete {
				next.identities = all
			}
		})
	}
	err := f.checker.Installed(scope.WithoutWaiting(ctx), cluster.ID, cluster.Shards)
	others.Wait()
	if before == nil && IsUnanswered(err) && ctx.Err() == nil { // the other questions may have taken the role's last connections
		err = f.checker.Installed(scope.WithoutWaiting(ctx), cluster.ID, cluster.Shards)
	}
	if err == nil {
		f.installed.found.Store(new(time.Now()))
		f.history.awaitAnswer(ctx)
	}
	next.err = f.confirmFence(ctx, cluster, before, err)
	if next.err == nil {
		f.warnOfLaterClusters(cluster.ID, findLater())
	}
	next.at = time.Now()
	return next
}

// IsUnanswered reports whether an error of a checker says nothing about the fence, so that another attempt may succeed.
func IsUnanswered(err error) bool {
	return errors.As(err, new(Unanswered)) || errors.As(err, new(net.Error)) || base.IsContextEnd(err)
}

// confirmFence turns the error of Installed into that of the next answer, and logs what has changed since the answer before.
func (f *Fences) confirmFence(ctx context.Context, cluster conn.Cluster, before *answer, err error) error {
	log := f.config.Warnings.Logger()
	var was error
	if before != nil && before.of == cluster {
		was = before.err
	}
	switch {
	case err == nil:
		f.installed.confirmed = cluster.ID
		if was != nil {
			log.Info("leasecache: the fence is installed; the cache is used again", "cluster", cluster.ID)
		}
		return nil
	case errors.Is(err, ErrMustNotFill):
		if was == nil || was.Error() != err.Error() {
			log.Warn("leasecache: the fence is installed, but nothing is cached", "error", err)
		}
		return err
	case before.installed(cluster):
		return was // an outage of the database must not switch the cache off, or a retired one on
	case ctx.Err() != nil && !base.IsContextEnd(err):
		err = fmt.Errorf("%w: %w", ctx.Err(), err) // some drivers have their own error for that
	}
	cured, hasCure := errors.AsType[*warning.Cured](err)
	switch old := f.installed.confirmed; {
	case hasCure:
		err = &noFenceError{cured}
	case IsUnanswered(err):
		err = fmt.Errorf("%w %s: %w", ErrNoFence, cluster.ID, err)
	case old != "":
		err = fmt.Errorf("%w %s: run `leasectl fence install --retire %s`, with --postgres, --mysql or --sqlite: %w",
			ErrNoFence, cluster.ID, old, err)
	default:
		err = fmt.Errorf("%w %s: run `leasectl fence install` with --postgres, --mysql or --sqlite "+
			"(after a lost data directory: `leasectl fence install --retire OLD-CLUSTER-ID`): %w",
			ErrNoFence, cluster.ID, err)
	}
	isNew := was == nil || IsUnanswered(was) && !IsUnanswered(err)
	switch {
	case !isNew || f.config.Router.Context().Err() != nil:
	case IsUnanswered(err):
		log.Warn("leasecache: nothing is cached and no update is possible until the database answers", "error", err)
	default:
		log.Warn("leasecache: nothing is cached and no update is possible until the fence is installed", "error", err)
	}
	return err
}

// laterClusters returns the known ones if the database does not tell, because the next question follows soon.
func (f *Fences) laterClusters(ctx context.Context, cluster string) []string {
	if finder, ok := f.config.Fencer.(successorFinder); ok {
		if later, err := finder.LaterClusters(ctx, cluster); err == nil {
			return later
		}
	}
	return f.installed.later
}

// warnOfLaterClusters logs the clusters that were installed in the database after this one. It only warns, because one stray
// installation must not switch a cache off.
func (f *Fences) warnOfLaterClusters(cluster string, later []string) {
	if slices.Equal(later, f.installed.later) {
		return
	}
	f.installed.later = later
	if len(later) > 0 {
		cure := "if that cluster is not in use, run `leasectl fence install --retire " + strings.Join(later, ",") + "`"
		f.config.Warnings.Logger().Warn(
			"leasecache: another cluster was installed in this database after this one; writes through it leave old values here",
			"cluster", cluster, "cure", cure)
	}
}
