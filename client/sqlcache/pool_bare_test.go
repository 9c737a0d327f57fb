package sqlcache_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
)

// These tests are about the statements that libraries send on the pool below pgxcache.Wrap.

const (
	claimBook   = "SELECT id FROM book LIMIT 1 FOR UPDATE SKIP LOCKED"
	renameBooks = "UPDATE book SET title = ''"
	renameAnn   = "UPDATE author SET name = name || '!' WHERE id = 1"
)

func execOn(ctx context.Context, on dbtx, text string, args ...any) error {
	_, err := on.Exec(ctx, text, args...)
	return err
}

// Q46: 1. A commits a change together with a job. 2. B's queue claims the job on the bare pool, while the
// follower is late. 3. The job hits the old row.
func TestSchedule_Q46_ALockOfTheBarePoolShowsEarlierCommits(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	w.Exec("CREATE FUNCTION claim() RETURNS SETOF int LANGUAGE sql AS '" + claimBook + "'")
	bare := openPool(t, w.Start("--bound=1m").Server.DSN("postgres"), func(c *pgxpool.Config) {
		c.MaxConns = 3
		c.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
			c.Tracer = contextTracer(func(context.Context) {}) // it replaces the one of Watch
			return nil
		}
		c.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Prepare(ctx, "show", claimBook)
			return err
		}
	})
	heldSinceBeforeWrap, err := bare.Acquire(ctx)
	require.NoError(t, err)
	defer heldSinceBeforeWrap.Release()
	p, want := wrapPool(t, w, bare, 100*time.Millisecond), "Ann"
	work := func() error {
		require.False(t, p.hitsAuthor(ctx, want))
		return nil
	}
	inTransaction := func(lock string) func() error {
		return func() error {
			return pgx.BeginFunc(ctx, bare, func(tx pgx.Tx) error { return errors.Join(execOn(ctx, tx, lock), work()) })
		}
	}
	for name, claim := range map[string]func() error{
		"a query":           func() error { return bare.QueryRow(ctx, claimBook).Scan(new(int)) },
		"an update":         func() error { return execOn(ctx, bare, renameBooks+" WHERE id = ("+claimBook+")") },
		"a function":        func() error { return execOn(ctx, bare, "SELECT claim()") },
		"a prepared name":   func() error { return execOn(ctx, bare, "show") },
		"a rewriter":        func() error { return execOn(ctx, bare, "TABLE book", rewriteTo(claimBook)) },
		"a held connection": func() error { return execOn(ctx, heldSinceBeforeWrap, claimBook) },
		"a hijacked connection of the wrapper": func() error {
			conn, err := p.Acquire(ctx)
			require.NoError(t, err)
			hijacked := conn.Hijack()
			defer hijacked.Close(ctx)
			_, err = hijacked.Exec(ctx, claimBook)
			return err
		},
		"the callback of a batch": func() error {
			b := new(pgx.Batch)
			b.Queue(claimBook).QueryRow(func(row pgx.Row) error { return errors.Join(row.Scan(new(int)), work()) })
			return bare.SendBatch(ctx, b).Close()
		},
		"SKIP LOCKED in a transaction": inTransaction(claimBook),
		"FOR UPDATE in a transaction":  inTransaction("SELECT FROM book FOR UPDATE"),
		"an advisory lock":             inTransaction("SELECT pg_advisory_xact_lock(1)"),
		"LOCK TABLE":                   inTransaction("LOCK TABLE book IN SHARE MODE"),
	} {
		p.awaitAuthor(want)
		resume := w.PauseFollower()
		want += "!"
		w.Exec(renameAnn)
		require.NoError(t, claim(), name)
		require.False(t, p.hitsAuthor(ctx, want), name)
		resume()
	}
}

func TestSchedule_Q46_AWriteOfTheBarePoolWaitsForTheFollower(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	w.Exec(`CREATE TABLE inbox (id int PRIMARY KEY); CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ` + renameAnn + `; RETURN NULL; END$$;
		CREATE TRIGGER bump AFTER INSERT ON inbox EXECUTE FUNCTION bump()`)
	dsn := w.Start("--bound=1m").Server.DSN("postgres")
	bare := wrapPool(t, w, openPool(t, dsn, nil), time.Minute).bare
	reader, want := wrapPool(t, w, openPool(t, dsn, nil), time.Minute), "Ann"
	for name, write := range map[string]func() error{
		"Exec":     func() error { return execOn(ctx, bare, renameAnn) },
		"QueryRow": func() error { return bare.QueryRow(ctx, renameAnn+" RETURNING id").Scan(new(int)) },
		"a commit": func() error {
			return pgx.BeginFunc(ctx, bare, func(tx pgx.Tx) error { return execOn(ctx, tx, renameAnn) })
		},
		"a batch": func() error { return bare.SendBatch(ctx, batchOf(renameAnn, "SELECT 1")).Close() },
		"a batch whose callback fails": func() error {
			b := new(pgx.Batch)
			b.Queue("SELECT WHERE false").QueryRow(func(row pgx.Row) error { return row.Scan() })
			b.Queue(renameAnn)
			require.ErrorIs(t, bare.SendBatch(ctx, b).Close(), pgx.ErrNoRows)
			return nil
		},
		"CopyFrom": func() error {
			_, err := bare.CopyFrom(ctx, pgx.Identifier{"inbox"}, []string{"id"}, pgx.CopyFromRows([][]any{{1}}))
			return err
		},
	} {
		reader.awaitAuthor(want)
		time.AfterFunc(100*time.Millisecond, w.PauseFollower())
		want += "!"
		require.NoError(t, write(), name)
		require.False(t, reader.hitsAuthor(ctx, want), name)
	}
}

func TestSchedule_Q46_ASetOfTheBarePoolCountsForTheNextHit(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	w.Exec(secondSchema)
	bare := openPool(t, w.Start().Server.DSN("postgres"), nil)
	first, second := wrapPool(t, w, bare, time.Minute), wrapPool(t, w, bare, time.Minute)
	for _, on := range []dbtx{bare, first} { // each wrapper is a user of the bare pool to the other
		second.awaitAuthor("Ann")
		require.NoError(t, execOn(ctx, on, "SET search_path = v2, public"))
		require.False(t, second.hitsAuthor(ctx, "Eve"))
		require.NoError(t, execOn(ctx, on, "RESET ALL"))
	}
	second.awaitAuthor("Ann")
}

func TestAnIdleQueueKeepsItsHitsWhileTheFollowerIsLate(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	w.Exec("CREATE FUNCTION poll() RETURNS SETOF int LANGUAGE sql AS 'SELECT id FROM book WHERE id = 0 FOR UPDATE'")
	p := wrapPool(t, w, openPool(t, w.Start("--bound=1m").Server.DSN("postgres"), nil), 50*time.Millisecond)
	p.awaitAuthor("Ann")
	defer w.PauseFollower()()
	for _, poll := range []string{
		renameBooks + " WHERE id IN (SELECT id FROM book WHERE id = 0 FOR UPDATE SKIP LOCKED)",
		"WITH due AS (SELECT id FROM book WHERE id = 0 FOR UPDATE) SELECT id FROM due",
		"SELECT poll()",
		renameBooks, // as a heartbeat
	} {
		require.NoError(t, execOn(ctx, p.bare, poll))
		require.True(t, p.hitsAuthor(ctx, "Ann"), poll)
		require.NoError(t, pgx.BeginFunc(ctx, p.bare, func(tx pgx.Tx) error { return execOn(ctx, tx, poll) }))
		require.True(t, p.hitsAuthor(ctx, "Ann"), poll)
	}
}

func TestWhatWaitsForNothingOnTheBarePool(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	w.Exec("CREATE FUNCTION enter() RETURNS void LANGUAGE sql AS ''")
	dsn := w.Start("--bound=1m").Server.DSN("postgres")
	p := wrapPool(t, w, openPool(t, dsn, withConns(2)), time.Minute)
	hooked := wrapPool(t, w, openPool(t, dsn, func(c *pgxpool.Config) {
		c.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			_, err := conn.Exec(ctx, "SELECT enter()")
			return true, err
		}
	}), time.Minute)
	closed := wrapPool(t, w, openPool(t, dsn, nil), time.Minute)
	closed.Close()
	sameConfig, err := pgxpool.NewWithConfig(ctx, p.Config())
	require.NoError(t, err)
	defer sameConfig.Close()
	fence := pgxfence.New(p.bare, sqlfence.Options{})
	cluster, err := p.c.Cluster(ctx)
	require.NoError(t, err)
	require.NoError(t, fence.Install(ctx, cluster.ID, cluster.Shards))
	db, loads := pgxcache.New(p.c, p.bare, sqlcache.Options{}), 0
	books := cache.New(p.c, "books", pgxcache.Load(db, func(ctx context.Context, q pgxcache.Conn, id int) (count int, _ error) {
		loads++
		return count, q.QueryRow(ctx, "SELECT count(*) FROM book b JOIN author a ON a.id = b.author_id WHERE b.id = $1", id).Scan(&count)
	}))
	require.NoError(t, db.Wait(ctx))
	p.awaitAuthor("Ann")
	waited, eventual := p.c.Stats().Connector.WriteWait, sqlcache.Eventual(ctx)

	for id := range 40 {
		_, err := books.Get(ctx, id/2)
		require.NoError(t, err)
	}
	require.Less(t, loads, 30)
	kinds := len(p.c.Stats().Kinds)
	require.NoError(t, errors.Join(
		execOn(ctx, p.bare, "SELECT count(*) FROM book WHERE now() > '2000-01-01'"),
		execOn(ctx, p.bare, "SELECT id FROM book WHERE id = 0 FOR UPDATE SKIP LOCKED"),
		execOn(eventual, p.bare, renameBooks+" WHERE false"),
		execOn(ctx, sameConfig, renameBooks+" WHERE false"),
		execOn(ctx, closed.bare, renameBooks+" WHERE false"),
		p.bare.SendBatch(ctx, batchOf("TABLE book")).Close(),
		p.c.Update(eventual, []string{"book"}, fence.Exec(renameBooks+" WHERE false")),
		hooked.bare.Ping(ctx),
	))
	require.Equal(t, waited, p.c.Stats().Connector.WriteWait)
	require.Zero(t, hooked.c.Stats().Connector.WriteWait+closed.c.Stats().Connector.WriteWait)
	require.Len(t, p.c.Stats().Kinds, kinds, "statements of the bare pool are not in the statistics")
}

func TestWrapNeedsAWatchedPool(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	c, dsn := w.Start().Client(client.Options{}), w.Server.DSN("postgres")
	var traced atomic.Int64
	own := contextTracer(func(context.Context) { traced.Add(1) })
	wrap := func(pool *pgxpool.Pool, err error) error {
		require.NoError(t, err)
		defer pool.Close()
		cached, err := pgxcache.Wrap(c, pool, sqlcache.Options{})
		if err != nil {
			require.ErrorIs(t, err, client.ErrInvalid)
			return err
		}
		defer cached.Close()
		before := traced.Load()
		require.NoError(t, execOn(ctx, cached, "SELECT 1"))
		require.Greater(t, traced.Load(), before, "the program's tracer still works")
		require.Equal(t, pool.Stat().AcquireCount(), cached.Stat().AcquireCount())
		return nil
	}
	require.ErrorContains(t, wrap(pgxpool.New(ctx, dsn)), "pool, err := pgxpool.NewWithConfig(ctx, pgxcache.Watch(config))")
	require.ErrorContains(t, wrap(pgxpool.New2(ctx, dsn, pgxpool.Options{})), "pgxpool.New2(ctx, dsn, pgxcache.WatchOptions(options))")

	config, err := pgxpool.ParseConfig(dsn)
	require.NoError(t, err)
	combined := pgxcache.Watch(config)
	combined.ConnConfig.Tracer = multitracer.New(own, combined.ConnConfig.Tracer)
	require.NoError(t, wrap(pgxpool.NewWithConfig(ctx, combined)))

	config.ConnConfig.Tracer = own
	watched := pgxcache.Watch(pgxcache.Watch(config))
	require.NoError(t, wrap(pgxpool.NewWithConfig(ctx, watched)))
	watched.ConnConfig.Tracer = own
	require.ErrorContains(t, wrap(pgxpool.NewWithConfig(ctx, watched)), "set your own tracer first")
}

// schemaTracer gives each acquired connection the search path that its caller's context names.
type schemaTracer struct{ afterQueries }

type schemaKey struct{}

func (schemaTracer) TraceAcquireStart(ctx context.Context, _ *pgxpool.Pool, _ pgxpool.TraceAcquireStartData) context.Context {
	return ctx
}

func (schemaTracer) TraceAcquireEnd(ctx context.Context, _ *pgxpool.Pool, data pgxpool.TraceAcquireEndData) {
	path := "DEFAULT"
	if schema, ok := ctx.Value(schemaKey{}).(string); ok {
		path = schema + ", public"
	}
	_, _ = data.Conn.Exec(ctx, "SET search_path = "+path) // the test's next read shows a failure
}

func TestSchedule_Q46_ATracerThatSetsTheSessionCountsForHits(t *testing.T) {
	w := smallWorld(t)
	w.Exec("CREATE SCHEMA north; CREATE TABLE north.author AS SELECT id, 'Nora' AS name FROM author")
	p := wrapPool(t, w, openPool(t, w.Start().Server.DSN("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.Tracer = schemaTracer{func() {}}
	}), time.Minute)
	p.awaitAuthor("Ann")
	require.False(t, p.hitsAuthor(context.WithValue(t.Context(), schemaKey{}, "north"), "Nora"))
	p.awaitAuthor("Ann")
}
