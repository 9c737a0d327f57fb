package follow

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/internal/neterror"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Cache is a cluster, for one session. Names include the namespace. Nil from a method means that all owners have acknowledged it.
type Cache interface {
	Invalidate(ctx context.Context, keys ...string) error
	InvalidateTag(ctx context.Context, tag string) error
	FlushPrefix(ctx context.Context, prefix string) error
	// Prove gives a proof to all nodes that it reaches, and returns their new stamps.
	Prove(ctx context.Context, p api.Proof) (api.Proofs, error)
	Close() error
}

// Follower invalidates the keys of a mapping.
type Follower struct {
	*Database
	Bound   time.Duration
	Connect func(context.Context, api.Mapping) (Cache, error)
	Log     *slog.Logger
	// Trace gets each change with what it invalidates, if it is not nil.
	Trace func(change, table string, keys, tags []string)
}

const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// Run follows until ctx ends, and begins anew after each failure. It returns a Refusal only if it has never followed: later,
// the cause may be a failover or a migration that is under way.
func (f *Follower) Run(ctx context.Context) error {
	logged, followed := "", false
	for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
		s := &session{Follower: f, slot: "leasecache_" + strings.ToLower(rand.Text()), batches: make(chan batch, maxBatches)}
		err := s.run(ctx)
		if s.following {
			logged, followed, pause = "", true, minBackoff
		}
		switch text := render.OneLine(errors.New(neterror.Text(err))); {
		case ctx.Err() != nil:
			return nil
		case !followed && errors.As(err, new(Refusal)):
			return err
		case text != logged:
			f.Log.Warn("cannot follow; retrying", "error", text)
			logged = text
		}
		if sleep(ctx, pause) != nil {
			return nil
		}
	}
}

// session is the life of one slot. Any failure ends it, and the flush of the next one covers what it has missed.
type session struct {
	*Follower
	cache     Cache
	mapping   api.Mapping
	slot      string
	catalog   atomic.Pointer[catalog]
	batches   chan batch
	beats     beats
	following bool // it has given a proof
}

// run never returns nil.
func (s *session) run(ctx context.Context) error {
	conn, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer hangUp(conn.PgConn())
	if err := s.check(ctx, conn); err != nil {
		return err
	}
	stream, err := s.dialStream(ctx)
	if err != nil {
		return err
	}
	defer hangUp(stream.conn)
	if s.cache, err = s.Connect(ctx, s.mapping); err != nil { // before there is a slot that keeps the log
		return err
	}
	defer s.cache.Close()
	if err := s.waiting(func() error { return stream.start(ctx, s.slot, s.Publication()) }); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var parts sync.WaitGroup
	parts.Go(func() { cancel(stream.receive(ctx, newDecoder(s).decode)) })
	parts.Go(func() { cancel(stream.confirm(ctx)) })
	parts.Go(func() { cancel(s.apply(ctx, conn)) })
	parts.Go(func() { cancel((&heart{session: s}).run(ctx)) })
	parts.Wait()
	return context.Cause(ctx)
}

// check reads the first catalog, and the database's identity.
func (s *session) check(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c, err := s.readCatalog(ctx, conn)
	if err != nil {
		return err
	}
	if s.mapping, err = s.describe(ctx, conn); err != nil {
		return err
	}
	s.catalog.Store(c)
	return c.checkInstalled()
}

// waiting runs a step that waits for other transactions, and says so if that takes long.
func (s *session) waiting(step func() error) error {
	defer time.AfterFunc(2*time.Second, func() {
		s.Log.Info("waiting for older write transactions to end; pg_stat_activity and pg_prepared_xacts show them")
	}).Stop()
	return step()
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
