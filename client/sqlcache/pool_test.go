package sqlcache_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// The tests of pgxcache.Wrap are here, because they share their worlds and statements with those of the connector.

// openPool returns a pool of one connection, unless configure changes that. configure may be nil.
func openPool(t testing.TB, dsn string, configure func(*pgxpool.Config)) *pgxpool.Pool {
	config, err := pgxpool.ParseConfig(dsn)
	require.NoError(t, err)
	if config.MaxConns = 1; configure != nil {
		configure(config)
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), pgxcache.Watch(config))
	require.NoError(t, err)
	t.Cleanup(func() {
		require.Eventually(t, func() bool { return pool.Stat().AcquiredConns() == 0 }, 5*time.Second, time.Millisecond, "a connection is kept")
		pool.Close()
	})
	return pool
}

func withConns(n int32) func(*pgxpool.Config) { return func(c *pgxpool.Config) { c.MaxConns = n } }

// poolInstance is a program with a wrapped pool.
type poolInstance struct {
	*pgxcache.Pool
	bare *pgxpool.Pool
	t    testing.TB
	c    *client.Client
}

func wrapPool(t testing.TB, w *followed.World, bare *pgxpool.Pool, writeWait time.Duration) *poolInstance {
	c := w.Client(client.Options{Strict: true, Logger: slog.New(slog.DiscardHandler)})
	alwaysCache(c, true)
	cached, err := pgxcache.Wrap(c, bare, sqlcache.Options{WriteWait: writeWait})
	require.NoError(t, err)
	t.Cleanup(cached.Close)
	return &poolInstance{cached, bare, t, c}
}

func (p *poolInstance) exec(statement string, args ...any) {
	p.t.Helper()
	_, err := p.Exec(p.t.Context(), statement, args...)
	require.NoError(p.t, err)
}

// hitsAuthor reads the author of the first book once, and requires the right result.
func (p *poolInstance) hitsAuthor(ctx context.Context, want string) bool {
	p.t.Helper()
	before, got := p.c.Stats().Hits, ""
	require.NoError(p.t, p.QueryRow(ctx, authorOfBook, 1).Scan(&got))
	require.Equal(p.t, want, got)
	return p.c.Stats().Hits > before
}

func (p *poolInstance) awaitAuthor(want string) {
	p.t.Helper()
	for began := time.Now(); !p.hitsAuthor(p.t.Context(), want); time.Sleep(2 * time.Millisecond) {
		require.Less(p.t, time.Since(began), time.Minute, "it is never cached: %+v", p.c.Stats().Kinds)
	}
}

func batchOf(statements ...string) *pgx.Batch {
	batch := new(pgx.Batch)
	for _, statement := range statements {
		batch.Queue(statement)
	}
	return batch
}

// rewriteTo is a pgx.QueryRewriter.
type rewriteTo string

func (r rewriteTo) RewriteQuery(context.Context, *pgx.Conn, string, []any) (string, []any, error) {
	return string(r), nil, nil
}

// Q40: 1 A writes through its pool in some way. 2 The follower has not got there. 3 A reads the old value.
func TestSchedule_Q40_EveryWriteOfAPoolIsRead(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	const write = "UPDATE author SET name = name || '!' WHERE id = 1"
	w.Exec(`CREATE TABLE inbox (id int PRIMARY KEY); CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ` + write + `; RETURN NULL; END$$;
		CREATE TRIGGER bump AFTER INSERT ON inbox EXECUTE FUNCTION bump()`)
	p := wrapPool(t, w, openPool(t, w.Start("--bound=1m").Server.DSN("postgres"), func(c *pgxpool.Config) {
		c.MaxConns = 2
		c.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Prepare(ctx, "show", write)
			return err
		}
	}), 100*time.Millisecond)
	want := "Ann"
	readsAtOnce := func() { require.False(t, p.hitsAuthor(ctx, want)) }
	onlyError := func(_ any, err error) error { return err }
	exec := func(tx pgx.Tx) error { return onlyError(tx.Exec(ctx, write)) }
	for name, run := range map[string]func() error{
		"Exec":            func() error { return onlyError(p.Exec(ctx, write)) },
		"QueryRow":        func() error { return p.QueryRow(ctx, write+" RETURNING id").Scan(new(int)) },
		"a prepared name": func() error { return onlyError(p.Exec(ctx, "show")) },
		"a rewriter":      func() error { return p.QueryRow(ctx, "TABLE book", rewriteTo(write+" RETURNING id")).Scan(new(int)) },
		"a batch":         func() error { return p.SendBatch(ctx, batchOf("TABLE book", "show")).Close() },
		"a transaction":   func() error { return pgx.BeginFunc(ctx, p, exec) },
		"a savepoint": func() error {
			return pgx.BeginFunc(ctx, p, func(tx pgx.Tx) error { return pgx.BeginFunc(ctx, tx, exec) })
		},
		"the text of BEGIN": func() error {
			return pgx.BeginTxFunc(ctx, p, pgx.TxOptions{BeginQuery: "BEGIN; " + write}, func(pgx.Tx) error { return nil })
		},
		"the text of COMMIT": func() error {
			return pgx.BeginTxFunc(ctx, p, pgx.TxOptions{CommitQuery: write + "; END"}, func(pgx.Tx) error { return nil })
		},
		"CopyFrom": func() error {
			return onlyError(p.CopyFrom(ctx, pgx.Identifier{"inbox"}, []string{"id"}, pgx.CopyFromRows([][]any{{1}})))
		},
		"the connection of a transaction": func() error {
			return pgx.BeginFunc(ctx, p, func(tx pgx.Tx) error { return onlyError(tx.Conn().Exec(ctx, write)) })
		},
		"pgx's connection": func() error {
			return p.AcquireFunc(ctx, func(conn *pgxcache.PoolConn) error { return onlyError(conn.Conn().Exec(ctx, write)) })
		},
		"a hijacked connection": func() error {
			return p.AcquireFunc(ctx, func(conn *pgxcache.PoolConn) error {
				return errors.Join(onlyError(conn.Conn().Exec(ctx, write)), conn.Hijack().Close(ctx))
			})
		},
		"a transaction of an acquired connection": func() error {
			return p.AcquireFunc(ctx, func(conn *pgxcache.PoolConn) error {
				defer readsAtOnce()
				return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return onlyError(tx.Conn().Exec(ctx, write)) })
			})
		},
		"open rows": func() error {
			rows, err := p.Query(ctx, write+" RETURNING id")
			if err != nil {
				return err
			}
			defer rows.Close()
			readsAtOnce()
			return nil
		},
		"an open batch": func() error {
			results := p.SendBatch(ctx, batchOf(write))
			_, err := results.Exec()
			readsAtOnce()
			return errors.Join(err, results.Close())
		},
		"the callback of a batch": func() error {
			batch := new(pgx.Batch)
			batch.Queue(write).Exec(func(pgconn.CommandTag) error { readsAtOnce(); return nil })
			return p.SendBatch(ctx, batch).Close()
		},
		"a batch that begins a transaction": func() error {
			batch := new(pgx.Batch)
			batch.BeginTx(pgx.TxOptions{})
			batch.Queue(write)
			results := p.SendBatch(ctx, batch)
			require.NoError(t, results.Close())
			require.True(t, p.hitsAuthor(ctx, strings.TrimSuffix(want, "!")), "nothing is committed yet")
			return results.Tx().Commit(ctx)
		},
	} {
		p.awaitAuthor(want)
		resume := w.PauseFollower()
		want += "!"
		require.NoError(t, run(), name)
		require.False(t, p.hitsAuthor(ctx, want), name)
		resume()
	}
}

func TestWhatIsNoWriteOfAPool(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	p := wrapPool(t, w, openPool(t, w.Start("--bound=1m").Server.DSN("postgres"), func(c *pgxpool.Config) {
		c.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Prepare(ctx, "books", "SELECT count(*) FROM book")
			return err
		}
	}), time.Minute)
	p.awaitAuthor("Ann")
	defer w.PauseFollower()()
	require.NoError(t, p.SendBatch(ctx, batchOf("TABLE book", "books")).Close())
	require.NoError(t, p.SendBatch(ctx, batchOf()).Close())
	require.NoError(t, p.QueryRow(ctx, "books").Scan(new(int)))
	require.NoError(t, p.QueryRow(ctx, "", rewriteTo("SELECT count(*) FROM book")).Scan(new(int)))
	require.NoError(t, pgx.BeginFunc(ctx, p, func(tx pgx.Tx) error { return tx.SendBatch(ctx, batchOf("books")).Close() }))
	require.NoError(t, p.SendBatch(sqlcache.Eventual(ctx), batchOf("UPDATE book SET title = ''")).Close())
	require.NoError(t, p.Ping(ctx))
	require.True(t, p.hitsAuthor(ctx, "Ann"))
	require.Zero(t, p.c.Stats().Connector.WriteWait)

	const try = "SELECT pg_try_advisory_xact_lock(1)"
	holder, err := w.Admin.Begin()
	require.NoError(t, err)
	defer holder.Rollback()
	require.NoError(t, holder.QueryRow(try).Scan(new(bool)))
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
		require.NoError(t, p.QueryRow(ctx, try, mode).Scan(new(bool)))
		require.True(t, p.hitsAuthor(ctx, "Ann"), "a lock that is refused needs no barrier")
	}
}

const secondSchema = "CREATE SCHEMA v2; CREATE TABLE v2.author AS SELECT 1 AS id, 'Eve' AS name; CREATE ROLE v2 SUPERUSER"

// Q41: 1 A fills a key. 2 The program changes the session of its pool's connection. 3 A hit without a connection has the old rows.
func TestSchedule_Q41_SessionsOfAPool(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	w.Exec(secondSchema)
	dsn := w.Start().Server.DSN("postgres")
	p := wrapPool(t, w, openPool(t, dsn, nil), time.Minute)
	for change, undo := range map[string]string{
		"SET search_path = v2, public": "RESET ALL", "SELECT set_config('search_path', 'v2, public', false)": "RESET search_path",
		"SET ROLE v2": "RESET ROLE", "CREATE TEMP TABLE author AS TABLE v2.author": "DISCARD TEMP",
	} {
		p.awaitAuthor("Ann")
		p.exec(change)
		require.False(t, p.hitsAuthor(ctx, "Eve"), change)
		p.exec(undo)
	}

	p = wrapPool(t, w, openPool(t, dsn, withConns(2)), time.Minute)
	p.awaitAuthor("Ann")
	altered, err := p.Acquire(ctx)
	require.NoError(t, err)
	usual, err := p.Acquire(ctx)
	require.NoError(t, err)
	_, err = altered.Exec(ctx, "SET search_path = v2, public")
	require.NoError(t, err)
	altered.Release()
	require.NoError(t, usual.QueryRow(ctx, authorOfBook, 1).Scan(new(string)))
	_, err = usual.Exec(ctx, "RESET ALL") // so that its session is the newest one
	require.NoError(t, err)
	usual.Release()
	require.NoError(t, p.AcquireFunc(ctx, func(*pgxcache.PoolConn) error {
		require.False(t, p.hitsAuthor(ctx, "Eve"), "only the altered connection is free")
		return nil
	}))

	type tenant struct{}
	p = wrapPool(t, w, openPool(t, dsn, func(c *pgxpool.Config) {
		c.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			_, err := conn.Exec(ctx, fmt.Sprint("SET search_path = ", cmp.Or[any](ctx.Value(tenant{}), "DEFAULT")))
			return true, err
		}
	}), time.Minute)
	p.awaitAuthor("Ann")
	require.False(t, p.hitsAuthor(context.WithValue(ctx, tenant{}, "v2, public"), "Eve"))
}

// Q42: 1 The bare pool changes the session of a connection. 2 A miss runs there, and fills the key of the usual session.
func TestSchedule_Q42_TheBarePoolChangesASession(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	dsn := w.Start().Server.DSN("postgres")
	const noon = "SELECT '2030-01-01 12:00Z'::timestamptz::text FROM author WHERE id = $1"
	read := func(p *poolInstance, id int) (text string) {
		require.NoError(t, p.QueryRow(ctx, noon, id).Scan(&text))
		return text
	}
	p, other := wrapPool(t, w, openPool(t, dsn, nil), time.Minute), wrapPool(t, w, openPool(t, dsn, nil), time.Minute)
	for _, each := range []*poolInstance{other, p} {
		require.Eventually(t, func() bool { read(each, 1); return each.c.Stats().Hits > 0 }, time.Minute, time.Millisecond)
	}
	usual := read(p, 1)
	require.NoError(t, p.bare.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		return conn.Conn().PgConn().Exec(ctx, "SET TimeZone = 'Asia/Kolkata'").Close() // no tracer sees this
	}))
	require.Equal(t, "2030-01-01 17:30:00+05:30", read(p, 2))
	require.Equal(t, usual, read(other, 2))
}

// Q42: 1 A new connection has another query mode. 2 A miss runs there, and fills the key of the usual mode with text in place of binary.
func TestSchedule_Q42_AConnectionWithAnotherMode(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	dsn := w.Start().Server.DSN("postgres")
	formatOf := func(p *poolInstance, id int) int16 {
		rows, err := p.Query(ctx, "SELECT id FROM author WHERE id = $1", id)
		require.NoError(t, err)
		defer rows.Close()
		require.True(t, rows.Next())
		return rows.FieldDescriptions()[0].Format
	}
	var usesText atomic.Bool
	p := wrapPool(t, w, openPool(t, dsn, func(c *pgxpool.Config) {
		c.MaxConns = 2
		c.BeforeConnect = func(_ context.Context, config *pgx.ConnConfig) error {
			if usesText.Load() {
				config.DefaultQueryExecMode = pgx.QueryExecModeExec
			}
			return nil
		}
	}), time.Minute)
	other := wrapPool(t, w, openPool(t, dsn, nil), time.Minute)
	for _, each := range []*poolInstance{other, p} {
		require.Eventually(t, func() bool { formatOf(each, 1); return each.c.Stats().Hits > 0 }, time.Minute, time.Millisecond)
	}
	held, err := p.bare.Acquire(ctx)
	require.NoError(t, err)
	defer held.Release()
	usesText.Store(true)
	require.NoError(t, p.bare.Ping(ctx)) // it opens the second connection
	require.EqualValues(t, pgx.TextFormatCode, formatOf(p, 2))
	require.EqualValues(t, pgx.BinaryFormatCode, formatOf(other, 2))
}

func TestAHitOfAPoolTakesNoConnection(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	w.Exec("CREATE FUNCTION work() RETURNS void LANGUAGE sql AS ''")
	dsn := w.Start().Server.DSN("postgres")
	p := wrapPool(t, w, openPool(t, dsn, nil), time.Minute)
	p.awaitAuthor("Ann")
	p.exec("SELECT work()") // it may have changed the session
	p.awaitAuthor("Ann")
	held, err := p.bare.Acquire(ctx)
	require.NoError(t, err)
	for range 20 { // from the node, and then from memory
		require.True(t, p.hitsAuthor(ctx, "Ann"))
	}

	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	require.Equal(t, context.DeadlineExceeded, p.QueryRow(short, authorOfBook, 2).Scan(new(string)), "a miss waits, as with the bare pool")
	held.Release()

	rows, err := p.bare.Query(ctx, authorOfBook, 1)
	require.NoError(t, err)
	fields := slices.Clone(rows.FieldDescriptions())
	rows.Close()
	rows, err = p.Query(ctx, authorOfBook, 1)
	require.NoError(t, err)
	require.Equal(t, fields, rows.FieldDescriptions())
	require.NotNil(t, rows.Conn().TypeMap())
	rows.Close()
	require.NotNil(t, rows.TypeMap())
}

// The holders of the connections wait for loads of callers that have none yet.
func TestMissesOfABusyPoolEndAndFill(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	p := wrapPool(t, w, openPool(t, w.Start().Server.DSN("postgres"), nil), time.Minute)
	p.awaitAuthor("Ann")
	for id := 10; id < 15; id++ {
		conn, err := p.Acquire(ctx)
		require.NoError(t, err)
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() { assert.ErrorIs(t, p.QueryRow(ctx, authorOfBook, id).Scan(new(string)), pgx.ErrNoRows) })
		}
		time.Sleep(time.Duration(id-10) * 10 * time.Millisecond)
		require.ErrorIs(t, conn.QueryRow(ctx, authorOfBook, id).Scan(new(string)), pgx.ErrNoRows)
		conn.Release()
		callers.Wait()
		hits := p.c.Stats().Hits
		require.ErrorIs(t, p.QueryRow(ctx, authorOfBook, id).Scan(new(string)), pgx.ErrNoRows)
		require.Equal(t, hits+1, p.c.Stats().Hits)
	}
}

func TestAPoolFailsLikeTheBareOne(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	dsn := w.Start().Server.DSN("postgres")
	p, bare := wrapPool(t, w, openPool(t, dsn, nil), time.Minute), openPool(t, dsn, nil)
	p.awaitAuthor("Ann")
	ended, cancel := context.WithCancel(ctx)
	cancel()
	withOpenRows := func(on dbtx, statement string) (errs []error) {
		rows, _ := on.Query(ctx, statement, 1)
		defer rows.Close()
		_, execErr := on.Exec(ctx, "SELECT 1")
		return []error{execErr, on.QueryRow(ctx, authorOfBook, 1).Scan(new(string)), on.SendBatch(ctx, batchOf("SELECT 1")).Close()}
	}
	failures := func(on dbtx) (errs []error) {
		var name string
		rows, queryErr := on.Query(ctx, "SELECT 1 / (id - 1) FROM book WHERE id = $1", 1)
		errs = append(errs, queryErr, rows.Err())
		rows.Close()
		return append(errs, rows.Err(), on.QueryRow(ended, authorOfBook, 1).Scan(&name), on.QueryRow(ctx, authorOfBook).Scan(&name),
			on.QueryRow(ctx, authorOfBook, 1).Scan(&name, &name), on.QueryRow(ctx, authorOfBook, 1).Scan(new(int)),
			on.QueryRow(ctx, "SELECT @id", pgx.StrictNamedArgs{}).Scan(&name))
	}
	outcomes := func(pool dbtx, acquire func() (dbtx, func())) string {
		errs := failures(pool)
		conn, release := acquire()
		errs = append(append(errs, failures(conn)...), withOpenRows(conn, authorOfBook)...)
		release()
		tx, err := pool.Begin(ctx)
		require.NoError(t, err)
		errs = append(errs, withOpenRows(tx, authorOfBook+" FOR UPDATE")...)
		rows, _ := tx.Query(ctx, authorOfBook+" FOR UPDATE", 1)
		errs = append(errs, tx.Commit(ctx), tx.Rollback(ctx))
		rows.Close()
		return strings.ReplaceAll(fmt.Sprintf("%q", errs), "failed to deallocate cached statement(s): ", "") // it depends on what pgx has prepared
	}
	for range 5 { // the failing statements are derived meanwhile
		want := outcomes(bare, func() (dbtx, func()) { conn, _ := bare.Acquire(ctx); return conn, conn.Release })
		require.Equal(t, want, outcomes(p, func() (dbtx, func()) { conn, _ := p.Acquire(ctx); return conn, conn.Release }))
	}

	p.awaitAuthor("Ann")
	p.bare.Close()
	require.ErrorContains(t, p.QueryRow(ctx, authorOfBook, 1).Scan(new(string)), "closed pool")
	p.Close()
	require.ErrorContains(t, p.Ping(ctx), "is closed")
	_, err := pgxcache.Wrap(p.c, nil, sqlcache.Options{})
	require.ErrorIs(t, err, client.ErrInvalid)
	_, err = pgxcache.Wrap(nil, bare, sqlcache.Options{})
	require.ErrorIs(t, err, client.ErrInvalid)
}

func TestAMissKeepsItsNameAndThePlaceOfItsError(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	const name = "-- name: GetBook :one\n"
	var unnamed atomic.Int64
	p := wrapPool(t, w, openPool(t, w.Start().Server.DSN("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol
		c.ConnConfig.Tracer = tracer{before: func(text string) {
			if strings.Contains(text, "leasecache OFFSET") && !strings.HasPrefix(text, name) {
				unnamed.Add(1)
			}
		}}
	}), time.Minute)
	read := func(on dbtx, id any) error {
		return on.QueryRow(ctx, name+"SELECT count(*) FROM book WHERE title::int = $1 AND false", id).Scan(new(int))
	}
	require.Eventually(t, func() bool { return read(p, 1) == nil && p.c.Stats().Hits > 0 }, time.Minute, time.Millisecond)
	require.Error(t, read(p.bare, "x"))
	require.Equal(t, read(p.bare, "x"), read(p, "x"))
	require.Zero(t, unnamed.Load())
}

func TestAPoolSendsLittle(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	type counted struct{}
	var sent atomic.Int64
	p := wrapPool(t, w, openPool(t, w.Start().Server.DSN("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.Tracer = contextTracer(func(ctx context.Context) {
			if ctx.Value(counted{}) != nil {
				sent.Add(1)
			}
		})
	}), time.Minute)
	const name = "SELECT name FROM author WHERE id = $1"
	require.Eventually(t, func() bool { return p.QueryRow(ctx, name, 1).Scan(new(string)) == nil && p.c.Stats().Hits > 0 }, time.Minute, time.Millisecond)
	ctx = context.WithValue(ctx, counted{}, true)
	const rounds = 20
	for id := range rounds {
		_, err := p.Exec(ctx, "INSERT INTO author VALUES ($1, 'Cy')", 10+id)
		require.NoError(t, err)
		for range 3 {
			require.NoError(t, p.QueryRow(ctx, name, 10+id).Scan(new(string)))
		}
	}
	require.Less(t, sent.Load(), int64(2*rounds+5), "one statement for a write, one for a miss, and now and then one for the session")
}

// contextTracer is a pgx.QueryTracer.
type contextTracer func(context.Context)

func (f contextTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	f(ctx)
	return ctx
}

func (contextTracer) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// In the mode describe_exec, a pooler may run the arguments of one statement with the text of another.
func TestPoolsOfNew2BehindPgBouncer(t *testing.T) {
	w, ctx := smallWorld(t).Start(), t.Context()
	bouncer := database.PgBouncer(t, w.Server.Addr())
	if bouncer == nil {
		t.SkipNow()
	}
	dsn := strings.Replace(w.Server.DSN("postgres"), w.Server.Addr(), bouncer.Addr, 1)
	open := func(mode string, tracer pgx.QueryTracer) *pgxpool.Pool {
		o := pgxpool.Options{Connection: pgx.ConnectOptions2{Tracer: tracer}}
		pool, err := pgxpool.New2(ctx, dsn+"&pool_min_conns=2&default_query_exec_mode="+mode, pgxcache.WatchOptions(o))
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		return pool
	}
	a, b := wrapPool(t, w, open("exec", nil), time.Minute), wrapPool(t, w, open("simple_protocol", nil), time.Minute)
	for _, want := range []string{"Amy", "Ada"} {
		a.exec("UPDATE author SET name = $1", want)
		b.awaitAuthor(want)
		a.awaitAuthor(want)
	}

	var guarded atomic.Int64
	db := pgxcache.New(a.c, open("describe_exec", tracer{before: func(text string) {
		if strings.Contains(text, "leasecache OFFSET") {
			guarded.Add(1)
		}
	}}), sqlcache.Options{})
	loads := 0
	authors := cache.New(a.c, "author", pgxcache.Load(db, func(ctx context.Context, q pgxcache.Conn, id int) (name string, _ error) {
		loads++
		return name, q.QueryRow(ctx, authorOfBook, id).Scan(&name)
	}))
	for reads := 1; loads == reads-1; reads++ {
		_, err := authors.Get(ctx, 1)
		require.NoError(t, err)
	}
	require.Zero(t, guarded.Load(), "each statement is in a transaction")
}
