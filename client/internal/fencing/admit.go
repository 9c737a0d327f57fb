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
//
// The read gets the sign of the database's history. That may replace the sign of a shard only if the database is known to be the
// cluster's own, or a staging copy would take the shards.
func (f *Fences) AdmitRead(ctx context.Context, on *conn.Conn, r *protocol.Request, due time.Time) error {
	if !f.asks() || bytes.HasPrefix(r.Key, []byte(reserved.SweepPrefix)) { // checkDatabase may be waiting for that sweep
		return nil
	}
	cluster, err := f.config.Router.ClusterBy(ctx, on, due)
	if err != nil || reserved.NamesDatabase(string(r.Key)) {
		return err
	}
	probe := f.noteRead(ctx, time.Now())
	noFence := f.checkFence(ctx, *cluster, true)
	switch {
	case errors.Is(noFence, ErrRetired):
		return noFence
	case base.IsContextEnd(noFence):
		return cmp.Or(ctx.Err(), errFenceSlow)
	}
	if err := probe.await(ctx, due); err != nil {
		return err
	}
	r.KeepsHistory = noFence != nil
	if r.KeepsHistory {
		r.Peek, r.Wait = true, 0
		r.Sign = f.history.sign.Load()
		return nil
	}
	r.Sign, err = f.checkDatabase(ctx, *cluster)
	return err
}

var errFenceSlow error = routing.BatchError{
	Err: fmt.Errorf("%w: the database has not confirmed the fence yet", routing.ErrUnavailable),
}

// AdmitCopy is AdmitRead for a hit that sends no request. In any doubt it returns false, and leaves the decision to AdmitRead.
func (f *Fences) AdmitCopy(ctx context.Context, now time.Time) bool {
	if !f.asks() {
		return true
	}
	if f.noteRead(ctx, now) != nil || f.confirmation() == nil {
		return false
	}
	a := f.installed.last.Load() // nil if the client has no checker
	return a == nil || a.err == nil && now.Sub(a.at) < confirmedFor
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
	probe := f.noteRead(ctx, time.Now())
	limit := f.config.RequestTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = max(limit, min(time.Until(deadline), slowestLogin))
	}
	known := f.installed.last.Load()
	if !known.installed(cluster) && !f.askInstalled(ctx, cluster, known, limit).endsWithin(ctx, 2*limit) { // it may ignore its context
		return fmt.Errorf("%w %s: %w", ErrNoFence, cluster.ID, cmp.Or(ctx.Err(), context.DeadlineExceeded))
	}
	if err := f.checkFence(ctx, cluster, true); err != nil {
		return err
	}
	if probe != nil {
		probe.endsWithin(ctx, time.Until(probe.began.Add(probePatience)))
	}
	_, err := f.checkDatabase(ctx, cluster)
	return err
}

// CountUnfenced counts a read that fills nothing because of the fence. confirmFence has logged the reason.
func (f *Fences) CountUnfenced(kind string) error {
	if a := f.installed.last.Load(); a != nil && a.err != nil {
		cause := errors.New(a.err.Error()) // a driver's error must not pass for the loader's
		return f.config.Warnings.Count(warning.NoFence, kind, cause)
	}
	return nil
}

// AgeAnswer makes the last checks of the fence and the identity seem older, so that a test need not wait for their repetition.
func (f *Fences) AgeAnswer(by time.Duration) {
	a := *f.installed.last.Load()
	a.at = a.at.Add(-by)
	f.installed.last.Store(&a)
	if known := f.ownership.confirmed.Load(); known != nil {
		aged := *known
		aged.at = aged.at.Add(-by)
		f.ownership.confirmed.Store(&aged)
	}
}
