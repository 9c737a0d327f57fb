package retain_test

import (
	"context"
	"crypto/rand"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// postgres is a database with a node. Most uses take lib/pq, because pgx itself keeps the text of each statement.
type postgres struct {
	*buffers
	*followed.World
}

const (
	schema = `CREATE TABLE word (id text PRIMARY KEY, meaning text); INSERT INTO word VALUES ('owl', 'bird'), ('bee', 'insect')`

	meaningOf = "SELECT meaning FROM word WHERE id = $1"
	wordsIn   = "SELECT id FROM word WHERE id = ANY($1)"
)

func itself(id string) string { return id }

func (p *postgres) dsn() string { return p.Server.DSN("postgres") }

func (p *postgres) pgxPool(connections string) *pgxpool.Pool {
	config, err := pgxpool.ParseConfig(p.dsn() + "&pool_max_conns=" + connections)
	require.NoError(p.t, err)
	pool, err := pgxpool.NewWithConfig(p.t.Context(), pgxcache.Watch(config))
	require.NoError(p.t, err)
	p.t.Cleanup(pool.Close)
	return pool
}

// fence has the methods of both kinds of fences that take the id of a cluster.
type fence interface {
	client.Fencer
	client.FenceChecker
	Install(ctx context.Context, cluster string, shards uint32) error
	FenceMany(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error)
	LaterClusters(ctx context.Context, cluster string) ([]string, error)
	Retire(ctx context.Context, cluster string) error
}

// install also installs and retires an earlier cluster, and returns a client.
func (p *postgres) install(f fence) *client.Client {
	ctx := p.t.Context()
	require.NoError(p.t, f.Install(ctx, p.lend("earlier"), 1))
	require.NoError(p.t, f.Installed(ctx, p.lend("earlier"), 1))
	require.NoError(p.t, f.Fence(ctx, p.lend("earlier"), 0, 1))
	_, err := f.FenceMany(ctx, p.lend("earlier"), map[uint32]uint64{0: 2})
	require.NoError(p.t, err)
	_, err = f.LaterClusters(ctx, p.lend("earlier"))
	require.NoError(p.t, err)
	require.NoError(p.t, f.Retire(ctx, p.lend("earlier")))
	p.overwrite() // a driver may keep the arguments of its last statement

	c := p.Client(client.Options{Fencer: f})
	cluster, err := c.Cluster(ctx)
	require.NoError(p.t, err)
	require.NoError(p.t, f.Install(ctx, cluster.ID, cluster.Shards))
	return c
}

func fenceOfSQL(p *postgres) {
	ctx, db := p.t.Context(), p.Open("postgres", p.dsn())
	f := sqlfence.Postgres(db, sqlfence.Options{Schema: p.lend("public")})
	others := []any{
		sqlfence.MySQL(db, sqlfence.Options{Schema: p.lend("mysql")}),
		sqlfence.SQLite(db, sqlfence.Options{Schema: p.lend("sqlite")}),
		sqlfence.Options{Schema: p.lend("filled")}.Filled(),
	}
	one := sqlfence.Query[string](f, p.lend(meaningOf), sqlfence.RowTo[string])
	list := sqlfence.QueryList[string](f, p.lend(meaningOf), sqlfence.RowTo[string])
	batch := sqlfence.QueryBatch(f, p.lend(wordsIn), sqlfence.RowTo[string], itself)
	p.reuse()
	runtime.KeepAlive(others)
	p.install(f)

	meaning, err := one(ctx, p.lend("owl"))
	require.NoError(p.t, err)
	meanings, err := list(ctx, p.lend("owl"))
	require.NoError(p.t, err)
	words, err := batch(ctx, []string{p.lend("owl")})
	require.NoError(p.t, err)
	require.Equal(p.t, map[string]string{"owl": "owl"}, words)
	p.reuse()
	require.Equal(p.t, []string{"bird", "bird"}, append(meanings, meaning))

	require.NoError(p.t, f.Read(ctx, func(tx sqlfence.Tx) error {
		prepared, err := tx.(sqlfence.Conn).PrepareContext(ctx, p.lend("SELECT 1"))
		require.NoError(p.t, err)
		defer prepared.Close()
		p.reuse()
		return prepared.QueryRowContext(ctx).Scan(new(int))
	}))
}

func fenceOfPgx(p *postgres) {
	f := pgxfence.New(p.pgxPool("4"), sqlfence.Options{Schema: p.lend("public")})
	write := f.Exec(p.lend("UPDATE word SET meaning = $1 WHERE id = ANY($2)"), p.lend("animal"), []string{p.lend("owl")})
	p.reuse()
	require.NoError(p.t, p.install(f).Update(p.t.Context(), []string{"word:owl"}, write))
	var meaning string
	require.NoError(p.t, p.Admin.QueryRow(meaningOf, "owl").Scan(&meaning))
	require.Equal(p.t, "animal", meaning)
}

// sharedTrip lets a load leave a trip that waits for the pool's only connection.
func sharedTrip(p *postgres) {
	pool := p.pgxPool("1")
	f := pgxfence.New(pool, sqlfence.Options{})
	one := pgxfence.Query[string](f, p.lend(meaningOf), pgx.RowTo[string])
	list := pgxfence.QueryList[string](f, p.lend(meaningOf), pgx.RowTo[string])
	batch := pgxfence.QueryBatch(f, p.lend(wordsIn), pgx.RowTo[string], itself)
	p.reuse()
	loads := []func(ctx context.Context, id string) (any, error){
		func(ctx context.Context, id string) (any, error) { return one(ctx, id) },
		func(ctx context.Context, id string) (any, error) { return list(ctx, id) },
		func(ctx context.Context, id string) (any, error) { return batch(ctx, []string{id}) },
	}
	for _, load := range loads {
		var want any
		for range 5 { // a statement shares trips once it is known to be quick
			var err error
			want, err = load(p.t.Context(), "bee")
			require.NoError(p.t, err)
		}
		held, err := pool.Acquire(p.t.Context())
		require.NoError(p.t, err)
		var patient sync.WaitGroup
		patient.Go(func() {
			got, err := load(p.t.Context(), "bee")
			assert.NoError(p.t, err)
			assert.Equal(p.t, want, got)
		})
		ctx, cancel := context.WithTimeout(p.t.Context(), 100*time.Millisecond)
		_, err = load(ctx, p.lend("owl"))
		cancel()
		assert.ErrorIs(p.t, err, context.DeadlineExceeded)
		p.reuse()
		held.Release()
		patient.Wait()
	}
}

func (p *postgres) followedClient() *client.Client {
	p.Start()
	c := p.Client(client.Options{})
	hook.Of(c).Policy.AlwaysCache = true
	return c
}

// derivation lets a query time out while its derivation still waits for the pool's only connection.
func derivation(p *postgres) {
	c, ctx := p.followedClient(), p.t.Context()
	type query = func(ctx context.Context, text, id string) (meaning string, err error)
	var during func(query) // is called by each loader, unless it is nil
	load := func(ctx context.Context, id string, run query) (string, error) {
		if during != nil {
			during(run)
		}
		return run(ctx, meaningOf, id)
	}
	check := func(words *cache.Cache[string, string], hold func() (release func())) {
		during = nil
		p.awaitHits(c, func() {
			_, err := words.Get(ctx, "bee")
			require.NoError(p.t, err)
		})
		during = func(run query) {
			defer hold()()
			hurried, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
			defer cancel()
			_, err := run(hurried, p.lend(meaningOf+" AND id <> ''"), p.lend("owl"))
			assert.ErrorIs(p.t, err, context.DeadlineExceeded)
			p.reuse()
		}
		meaning, err := words.Get(ctx, "owl")
		require.NoError(p.t, err)
		require.Equal(p.t, "bird", meaning)
	}

	db := p.Open("postgres", p.dsn())
	db.SetMaxOpenConns(1)
	followedDB := sqlcache.Postgres(c, db, sqlcache.Options{})
	prepared := sqlcache.Load(followedDB, func(ctx context.Context, q sqlcache.Conn, id string) (meaning string, err error) {
		statement, err := q.PrepareContext(ctx, p.lend(meaningOf))
		if err != nil {
			return "", err
		}
		defer statement.Close()
		p.overwrite() // package sql keeps the text too, but needs it only for another connection
		err = statement.QueryRowContext(ctx, id).Scan(&meaning)
		return meaning, err
	})
	meaning, err := cache.New(c, "prepared", prepared).Get(ctx, "owl")
	require.NoError(p.t, err)
	require.Equal(p.t, "bird", meaning)

	viaSQL := sqlcache.Load(followedDB, func(ctx context.Context, q sqlcache.Conn, id string) (string, error) {
		return load(ctx, id, func(ctx context.Context, text, id string) (meaning string, err error) {
			err = q.QueryRowContext(ctx, text, id).Scan(&meaning)
			return meaning, err
		})
	})
	check(cache.New(c, "viasql", viaSQL), func() func() {
		held, err := db.Conn(ctx)
		assert.NoError(p.t, err)
		return func() { assert.NoError(p.t, held.Close()) }
	})

	pool := p.pgxPool("1")
	viaPgx := pgxcache.Load(pgxcache.New(c, pool, sqlcache.Options{}), func(ctx context.Context, q pgxcache.Conn, id string) (string, error) {
		return load(ctx, id, func(ctx context.Context, text, id string) (meaning string, err error) {
			err = q.QueryRow(ctx, text, id).Scan(&meaning)
			return meaning, err
		})
	})
	check(cache.New(c, "viapgx", viaPgx), func() func() {
		held, err := pool.Acquire(ctx)
		assert.NoError(p.t, err)
		return held.Release
	})
}

// await repeats a step until it reports success.
func (p *postgres) await(what string, step func() bool) {
	p.t.Helper()
	for began := time.Now(); !step(); time.Sleep(5 * time.Millisecond) {
		require.Less(p.t, time.Since(began), time.Minute, what)
	}
}

func (p *postgres) awaitHits(c *client.Client, read func()) {
	p.t.Helper()
	before := c.Stats().Hits
	p.await("a hit", func() bool {
		read()
		return c.Stats().Hits > before
	})
}

func connector(p *postgres) {
	c, ctx := p.followedClient(), p.t.Context()
	name := "cached-" + rand.Text()
	require.NoError(p.t, sqlcache.Register(p.lend(name), c, p.lend("postgres"), sqlcache.Options{}))
	direct, err := p.Open(name, p.dsn()).Driver().Open(p.lend(p.dsn()))
	require.NoError(p.t, err)
	defer direct.Close()
	db, err := sqlcache.Open(c, p.lend("postgres"), p.lend(p.dsn()), sqlcache.Options{})
	require.NoError(p.t, err)
	defer db.Close()
	p.reuse()

	p.compareHits(c, func() { p.requireMeaning("bird", db.QueryRowContext(ctx, p.lend(meaningOf), p.lend("owl"))) })

	conn, err := db.Conn(ctx)
	require.NoError(p.t, err)
	defer conn.Close()
	prepared, err := conn.PrepareContext(ctx, p.lend(meaningOf))
	require.NoError(p.t, err)
	defer prepared.Close()
	p.overwrite() // package sql keeps the text too, but needs it only for another connection
	p.requireMeaning("insect", prepared.QueryRowContext(ctx, "bee"))
	p.awaitHits(c, func() { p.requireMeaning("insect", prepared.QueryRowContext(ctx, "bee")) })
}

func (p *postgres) requireMeaning(want string, row interface{ Scan(...any) error }) {
	var meaning string
	require.NoError(p.t, row.Scan(&meaning))
	require.Equal(p.t, want, meaning)
}

// compareHits repeats a read until CheckFreshness has run its statement again several times, after the buffers were reused.
func (p *postgres) compareHits(c *client.Client, read func()) {
	var equal, old atomic.Int64
	c.Observe(client.Observer{Freshness: func(_ context.Context, _ string, staleFor time.Duration) {
		if staleFor > 0 {
			old.Add(1)
		} else {
			equal.Add(1)
		}
	}})
	c.CheckFreshness(client.FreshnessOptions{Share: 1, Pause: time.Millisecond, Grace: -1})
	p.await("comparisons", func() bool {
		read()
		p.reuse()
		return equal.Load()+old.Load() >= 10
	})
	require.Zero(p.t, old.Load())
}

func wrappedPool(p *postgres) {
	c, ctx := p.followedClient(), p.t.Context()
	pool, err := pgxcache.Wrap(c, p.pgxPool("1&default_query_exec_mode=exec"), sqlcache.Options{}) // in other modes, pgx keeps each text
	require.NoError(p.t, err)
	defer pool.Close()
	p.compareHits(c, func() { p.requireMeaning("bird", pool.QueryRow(ctx, p.lend(meaningOf), p.lend("owl"))) })

	conn, err := pool.Acquire(ctx)
	require.NoError(p.t, err)
	defer conn.Release()
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: p.lend("BEGIN; CREATE TEMP TABLE copied (word text) ON COMMIT DROP")})
	require.NoError(p.t, err)
	_, err = conn.Exec(ctx, p.lend("INSERT INTO copied VALUES ($1)"), p.lend("owl"))
	require.NoError(p.t, err)
	_, err = conn.CopyFrom(ctx, pgx.Identifier{p.lend("copied")}, []string{p.lend("word")}, pgx.CopyFromRows(nil))
	require.NoError(p.t, errors.Join(err, tx.Commit(ctx)))
	p.reuse()
	p.awaitHits(c, func() { p.requireMeaning("insect", conn.QueryRow(ctx, p.lend(meaningOf), p.lend("bee"))) })
	p.reuse()
}
