package fencing

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
)

// AdmitRead returns an error if a read must not use the cache: the cluster is retired or the database is still to say so, or the
// cluster caches another database. If the fence is merely missing, or the database is down, it turns the read into one that gets
// no lease, and so fills nothing.
func (f *Fences) AdmitRead(ctx context.Context, on *conn.Conn, r *protocol.Request, due time.Time) error {
	if f.checker == nil || bytes.HasPrefix(r.Key, []byte(reserved.SweepPrefix)) { // checkDatabase may be waiting for that sweep
		return nil
	}
	cluster, err := f.config.Router.ClusterBy(ctx, on, due)
	if err != nil || reserved.NamesDatabase(string(r.Key)) {
		return err
	}
	switch err := f.checkFence(ctx, *cluster, true); {
	case err == nil:
		return f.checkDatabase(ctx, *cluster)
	case errors.Is(err, ErrRetired):
		return err
	case base.IsContextEnd(err):
		return cmp.Or(ctx.Err(), errFenceSlow)
	}
	r.Peek, r.Wait = true, 0
	return nil
}

var errFenceSlow error = routing.BatchError{
	Err: fmt.Errorf("%w: the database has not confirmed the fence yet", routing.ErrUnavailable),
}

// AdmitCopy is AdmitRead for a hit that sends no request. In any doubt it returns false, and leaves the decision to AdmitRead.
func (f *Fences) AdmitCopy(ctx context.Context, now time.Time) bool {
	a := f.installed.last.Load()
	if a == nil { // the client has no checker
		return true
	}
	age := now.Sub(a.at)
	if age >= confirmEvery {
		f.ask(ctx, a.of, a, f.config.RequestTimeout)
	}
	return a.err == nil && age < confirmedFor && f.ownership.confirmed.Load() != nil
}

// AdmitWrite returns an error unless the fence of a cluster is installed.
func (f *Fences) AdmitWrite(ctx context.Context, cluster conn.Cluster) error {
	return f.checkFence(ctx, cluster, false)
}

// slowestLogin limits one question of CheckNow to the database, because the client asks no other meanwhile.
const slowestLogin = 30 * time.Second

// CheckNow makes the checks of a read, but does not trust an earlier failure, and gives the database all of the caller's time.
func (f *Fences) CheckNow(ctx context.Context, cluster conn.Cluster) error {
	if f.checker == nil {
		return nil
	}
	limit := f.config.RequestTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = max(limit, min(time.Until(deadline), slowestLogin))
	}
	if known := f.installed.last.Load(); !known.installed(cluster) {
		select {
		case <-f.ask(ctx, cluster, known, limit):
		case <-time.After(2 * limit): // the checker ignores its context
			return fmt.Errorf("%w %s: %w", ErrNoFence, cluster.ID, context.DeadlineExceeded)
		case <-ctx.Done():
			return fmt.Errorf("%w %s: %w", ErrNoFence, cluster.ID, ctx.Err())
		}
	}
	if err := f.checkFence(ctx, cluster, true); err != nil {
		return err
	}
	return f.checkDatabase(ctx, cluster)
}

// CountUnfenced counts a read that fills nothing because of the fence. confirmFence has logged the reason.
func (f *Fences) CountUnfenced(kind string) error {
	if a := f.installed.last.Load(); a != nil && a.err != nil {
		cause := errors.New(a.err.Error()) // a driver's error must not pass for the loader's
		return f.config.Warnings.Count(warning.NoFence, kind, cause)
	}
	return nil
}

// AgeAnswer lets time pass for what the database has said, in tests.
func (f *Fences) AgeAnswer(by time.Duration) {
	a := *f.installed.last.Load()
	a.at = a.at.Add(-by)
	f.installed.last.Store(&a)
}
