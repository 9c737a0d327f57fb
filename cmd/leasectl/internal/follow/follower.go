package follow

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/copywait"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/neterror"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Cache is a cluster, for one session. Names include the namespace. Nil from a method means that all owners have acknowledged it.
type Cache interface {
	Invalidate(ctx context.Context, keys ...string) error
	InvalidateTag(ctx context.Context, tag string) error
	FlushPrefix(ctx context.Context, prefix string) error
	// Read returns the value of a key, or nil.
	Read(ctx context.Context, key string) ([]byte, error)
	// Fill calls value if it gets the lease of a key, and stores the result unless that is nil.
	Fill(ctx context.Context, key string, ttl time.Duration, value func() ([]byte, error)) error
	// Deliver fills a key under the lease of another client.
	Deliver(ctx context.Context, key string, token uint64, ttl time.Duration, value []byte) error
	// Replace stores a value if the key still has the old one, without a moment in which it is absent.
	Replace(ctx context.Context, key string, ttl time.Duration, old, value []byte) error
	// Prove gives a proof to all nodes that it reaches, and returns their new stamps.
	Prove(ctx context.Context, p api.Proof) (api.Proofs, error)
	Close() error
}

// Follower invalidates the keys of a mapping.
type Follower struct {
	*Mapping
	Database Database
	Bound    time.Duration
	Connect  func(context.Context, api.Mapping) (Cache, error)
	Log      *slog.Logger
	// Report gets the present harms every second, and an empty list after the last one; also the frequent flushes. It may be nil.
	Report func(context.Context, api.HarmReport)
	// Trace gets each change with what it invalidates, if it is not nil.
	Trace func(change, table string, keys, tags []string)

	name   string                    // see api.Proof.Sender
	proved atomic.Pointer[time.Time] // the beginning of the heartbeat of its last accepted proof
}

// IsUpToDate reports whether the nodes could rely on this follower alone.
func (f *Follower) IsUpToDate() bool {
	proved := f.proved.Load()
	return proved != nil && time.Since(*proved) < f.Bound
}

const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// Run follows the database's log until ctx ends, and begins anew after each failure. It returns a Refusal only if it has never
// followed: later, the cause may be a failover or a migration that is under way.
func (f *Follower) Run(ctx context.Context) error {
	f.name = rand.Text()[:7]
	ctx, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	watching.Go(func() { f.Database.Watch(ctx, f) })
	logged, followed, alone := "", false, false
	for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
		s := &session{Follower: f, batches: make(chan batch, maxBatches), waits: make(chan waits, maxWaits), hurry: make(chan struct{}, 1), wasAlone: alone}
		life, end := context.WithCancelCause(ctx)
		end(s.run(life, end))
		err := context.Cause(life)
		alone = s.following && !s.beats.anyForeign()
		if s.following {
			logged, followed, pause = "", true, minBackoff
		}
		switch text := render.OneLine(errors.New(neterror.Text(err))); {
		case ctx.Err() != nil:
			f.Log.Info("stopped")
			return nil
		case !followed && errors.As(err, new(Refusal)):
			return err
		case text != logged:
			f.Log.Warn("cannot follow; retrying", "error", text)
			logged = text
		}
		if nap.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

// session is the life of one stream. Any failure ends it, and the flush of the next one covers what it has missed.
type session struct {
	*Follower
	stream    Stream
	asking    sync.Mutex // AwaitVisible and CatalogState share a connection
	cache     Cache
	described api.Mapping
	batches   chan batch
	waits     chan waits
	hurry     chan struct{} // ends the pause between two heartbeats
	beats     beats
	flushes   flushTally
	copies    copywait.Deferred // of the keys that apply has invalidated
	following bool              // it has given a proof
	wasAlone  bool              // the session before it has followed, and seen no other follower
}

// run follows the log over one connection, and returns the error that has ended it.
func (s *session) run(ctx context.Context, end context.CancelCauseFunc) (err error) {
	if s.stream, s.described, err = s.Database.Open(ctx, s.Follower, end); err != nil {
		return err
	}
	defer s.stream.Close()
	if s.cache, err = s.Connect(ctx, s.described); err != nil { // before the stream keeps any log
		return err
	}
	defer s.cache.Close()
	if err := s.stream.Start(ctx); err != nil {
		return err
	}
	var parts sync.WaitGroup
	parts.Go(func() { end(s.stream.Receive(ctx, &Changes{session: s})) })
	parts.Go(func() { end(s.apply(ctx)) })
	parts.Go(func() { end((&heart{session: s, next: new(Beat)}).run(ctx)) })
	parts.Go(func() { end(s.reply(ctx)) })
	parts.Go(func() { s.reportFlushes(ctx) })
	parts.Wait()
	return context.Cause(ctx)
}
