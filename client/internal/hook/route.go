package hook

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
)

// Route is what the client and a fence tell each other about one call of a loader.
type Route struct {
	// AllowsReplica is false if a writer may have an intent on one of the keys.
	AllowsReplica bool
	Logger        *slog.Logger
	Counts        *Places

	usedReplica atomic.Bool
	uncached    atomic.Bool
}

// Place says whether a load has run on a replica, or why not.
type Place int

// The places have the meaning of the fields of client.ReplicaStats.
const (
	OnReplica Place = iota
	NoLease
	Lagging
	Failed
	Unproven
)

// Places counts loads by their Place.
type Places [Unproven + 1]atomic.Uint64

type routeKey struct{}

// WithRoute returns the context for a loader.
func WithRoute(ctx context.Context, r *Route) context.Context {
	return context.WithValue(ctx, routeKey{}, r)
}

// RouteOf returns nil outside of a loader.
func RouteOf(ctx context.Context) *Route {
	r, _ := ctx.Value(routeKey{}).(*Route)
	return r
}

// Record counts a load.
func (r *Route) Record(p Place) {
	r.Counts[p].Add(1)
	if p == OnReplica {
		r.usedReplica.Store(true)
	}
}

// UsedReplica reports whether the loader's result comes from a replica, at least in part.
func (r *Route) UsedReplica() bool { return r.usedReplica.Load() }

// Uncache keeps the loader's result out of the cache, and each value that is made from it. Outside of a loader it does nothing.
func (r *Route) Uncache() {
	if r != nil {
		r.uncached.Store(true)
	}
}

// Uncached reports whether Uncache was called.
func (r *Route) Uncached() bool { return r.uncached.Load() }

// ErrMigrated is the error of a fence whose read must be repeated. The client does that for a loader that returns it.
var ErrMigrated = errors.New("sqlfence: a migration has changed a table during the read")
