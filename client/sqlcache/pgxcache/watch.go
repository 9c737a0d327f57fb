package pgxcache

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Watch returns a copy of a pool's configuration that [Wrap] accepts. Call it after you have set
// your own tracer and hooks, which keep working:
//
//	pool, err := pgxpool.NewWithConfig(ctx, pgxcache.Watch(config))
//
// Watch adds a tracer that has no effect until the pool is wrapped. From then on, it tells the
// wrapper about the writes, locks and SETs of all code that uses the pool directly, such as a job
// queue. Without that, a job could read cached rows from before the transaction that enqueued it.
func Watch(config *pgxpool.Config) *pgxpool.Config {
	config = config.Copy()
	if watcherIn(config.ConnConfig.Tracer) != nil {
		return config
	}
	w := new(watcher)
	config.ConnConfig.Tracer = w.addTo(config.ConnConfig.Tracer)
	if o := config.New2Options; o != nil {
		o.Connection.Tracer = config.ConnConfig.Tracer
	}
	if hook := config.BeforeConnect; hook != nil {
		config.BeforeConnect = func(ctx context.Context, c *pgx.ConnConfig) error {
			err := hook(ctx, c)
			if watcherIn(c.Tracer) != w { // the hook has replaced the tracer
				c.Tracer = w.addTo(c.Tracer)
			}
			return err
		}
	}
	return config
}

// WatchOptions is [Watch] for a pool that is created with pgxpool.New2:
//
//	pool, err := pgxpool.New2(ctx, dsn, pgxcache.WatchOptions(options))
func WatchOptions(o pgxpool.Options) pgxpool.Options {
	if watcherIn(o.Connection.Tracer) == nil {
		o.Connection.Tracer = new(watcher).addTo(o.Connection.Tracer)
	}
	return o
}

// addTo combines w with the program's own tracer, which may be nil. The watcher comes first, so that
// the time for which it delays a write is inside the span of the program's tracer.
func (w *watcher) addTo(own pgx.QueryTracer) pgx.QueryTracer {
	if own == nil {
		return w
	}
	return multitracer.New(w, own)
}

// watcherIn returns the watcher that a tracer is or contains, or nil.
func watcherIn(tracer pgx.QueryTracer) *watcher {
	switch tracer := tracer.(type) {
	case *watcher:
		return tracer
	case *multitracer.Tracer:
		if i := slices.IndexFunc(tracer.QueryTracers, func(t pgx.QueryTracer) bool { return watcherIn(t) != nil }); i >= 0 {
			return watcherIn(tracer.QueryTracers[i])
		}
	}
	return nil
}
