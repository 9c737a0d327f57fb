package pgxfence_test

import (
	"context"
	"database/sql"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/fencetest"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestMain(m *testing.M) {
	database.SideBySide(8)
	database.StartEarly(database.Postgres)
	os.Exit(database.Run(m))
}

func TestConformance(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	fencetest.RunPostgres(t, func(t *testing.T) *fencetest.Database {
		// The tests with a standby change a setting of the whole server, so they run first, and alone.
		if !strings.Contains(t.Name(), "Standby") {
			t.Parallel()
		}
		server := database.Postgres
		if strings.Contains(t.Name(), "Replica") {
			server = database.Replicated
		}
		dsn, _ := server.DSN(t)
		u, err := url.Parse(dsn)
		require.NoError(t, err)
		admin, err := sql.Open("pgx", dsn)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, admin.Close()) })
		d := fencetest.Postgres(u.Host, admin, func(t *testing.T, o fencetest.Opening) fencetest.Fence {
			through := *u
			if o.Addr != "" {
				through.Host = o.Addr
			}
			config, err := pgxpool.ParseConfig(through.String())
			require.NoError(t, err)
			config.MaxConns = 20
			if o.Conns > 0 {
				config.MaxConns = int32(o.Conns)
			}
			pool, err := pgxpool.NewWithConfig(context.Background(), config)
			require.NoError(t, err)
			t.Cleanup(pool.Close)
			return &adapter{f: pgxfence.New(pool, o.Options), pool: pool}
		})
		if server == database.Replicated {
			d.Replica = func(t *testing.T) string { return database.LaggingReplica(t) }
		}
		return d
	})
}

// adapter implements fencetest.Fence with pgx.
type adapter struct {
	f    *pgxfence.Fence
	pool *pgxpool.Pool
}

func (a *adapter) Install(ctx context.Context, cluster string, shards uint32) error {
	return a.f.Install(ctx, cluster, shards)
}

func (a *adapter) Installed(ctx context.Context, cluster string, shards uint32) error {
	return a.f.Installed(ctx, cluster, shards)
}

func (a *adapter) Retire(ctx context.Context, cluster string) error { return a.f.Retire(ctx, cluster) }

func (a *adapter) Fence(ctx context.Context, cluster string, shard uint32, token uint64) error {
	return a.f.Fence(ctx, cluster, shard, token)
}

func (a *adapter) InTx(ctx context.Context, in client.Intents, fn func(fencetest.Tx) error) error {
	return a.f.InTx(ctx, in, func(tx pgx.Tx) error { return fn(adapterTx{tx}) })
}

func (a *adapter) Read(ctx context.Context, fn func(fencetest.Tx) error) error {
	return a.f.Read(ctx, func(tx pgx.Tx) error { return fn(adapterTx{tx}) })
}

func (a *adapter) Leak(ctx context.Context, statements ...string) error {
	conn, err := a.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	for _, q := range statements {
		_, _ = conn.Exec(ctx, q)
	}
	conn.Release()
	return nil
}

type adapterTx struct{ tx pgx.Tx }

func (t adapterTx) Exec(ctx context.Context, query string) error {
	_, err := t.tx.Exec(ctx, query)
	return err
}

func (t adapterTx) Leave(ctx context.Context, query string) error {
	rows, err := t.tx.Query(ctx, query)
	if err != nil {
		return err
	}
	rows.Next()
	return rows.Err()
}

func (t adapterTx) Int(ctx context.Context, query string) (n int64, err error) {
	err = t.tx.QueryRow(ctx, query).Scan(&n)
	return n, err
}

// TestCommitByWriteIsUnknownOutcome: statements after that COMMIT were not protected by the fence.
func TestCommitByWriteIsUnknownOutcome(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	dsn, _ := database.Postgres.DSN(t)
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	f := pgxfence.New(pool, sqlfence.Options{})
	require.NoError(t, f.Install(t.Context(), "c", 4))
	for _, end := range []func(tx pgx.Tx) error{
		func(tx pgx.Tx) error { _, err := tx.Exec(t.Context(), "COMMIT"); return err },
		func(tx pgx.Tx) error {
			_, err := tx.Exec(t.Context(), "COMMIT")
			require.NoError(t, err)
			_, err = tx.Exec(t.Context(), "SELECT pg_terminate_backend(pg_backend_pid())")
			return err
		},
		func(tx pgx.Tx) error { return tx.Commit(t.Context()) },
		func(tx pgx.Tx) error { return tx.Rollback(t.Context()) },
	} {
		in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: "c", Shard: 3})
		require.NoError(t, err)
		err = f.InTx(t.Context(), in, end)
		require.Error(t, err)
		require.False(t, client.IsRolledBack(err))
		require.True(t, in.OutcomeUnknown())
	}
}

// TestRowsLeftOpenAreARollback: pgx cannot send COMMIT while rows are open.
func TestRowsLeftOpenAreARollback(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	dsn, _ := database.Postgres.DSN(t)
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	f := pgxfence.New(pool, sqlfence.Options{})
	require.NoError(t, f.Install(t.Context(), "c", 4))
	in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: "c", Shard: 3})
	require.NoError(t, err)
	leave := func(tx pgx.Tx) error {
		rows, err := tx.Query(t.Context(), "SELECT generate_series(1, 3)")
		require.True(t, rows.Next())
		return err
	}
	err = f.InTx(t.Context(), in, leave)
	require.ErrorContains(t, err, "rows open")
	require.True(t, client.IsRolledBack(err))
	require.False(t, in.OutcomeUnknown())
	require.NoError(t, f.Read(t.Context(), leave))
	require.NoError(t, f.Fence(t.Context(), "c", 3, 8), "no transaction is left open")
}

// TestLoaderTransaction: it is read-only, and has one snapshot.
func TestLoaderTransaction(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	dsn, _ := database.Postgres.DSN(t)
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	load := pgxfence.New(pool, sqlfence.Options{}).Loader(func(ctx context.Context, tx pgx.Tx, key string) (client.Value, error) {
		var text string
		err := tx.QueryRow(ctx, "SELECT current_setting('transaction_isolation') || ' ' || current_setting('transaction_read_only') || ' ' || $1", key).Scan(&text)
		return client.Value{Data: []byte(text)}, err
	})
	v, err := load(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, "repeatable read on k", string(v.Data))
}

func TestWriteAndLoad(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	dsn, _ := database.Postgres.DSN(t)
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	f := pgxfence.New(pool, sqlfence.Options{})
	require.NoError(t, f.Install(t.Context(), "c", 4))
	_, err = pool.Exec(t.Context(), "CREATE TABLE things (id integer PRIMARY KEY, name text NOT NULL)")
	require.NoError(t, err)
	in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: "c", Shard: 3})
	require.NoError(t, err)
	require.NoError(t, f.Write(func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "INSERT INTO things VALUES (1, 'one')")
		return err
	})(t.Context(), in))
	load := pgxfence.Load(f, func(ctx context.Context, tx pgx.Tx, id int) (name string, err error) {
		err = tx.QueryRow(ctx, "SELECT name FROM things WHERE id = $1", id).Scan(&name)
		return name, err
	})
	name, err := load(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, "one", name)
	_, err = load(t.Context(), 2)
	require.ErrorIs(t, err, pgx.ErrNoRows)
}

// TestSchedule_H18b_FenceOfAnnouncedKeyIsLocked, as in package sqlfence.
func TestSchedule_H18b_FenceOfAnnouncedKeyIsLocked(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	dsn, _ := database.Postgres.DSN(t)
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	f := pgxfence.New(pool, sqlfence.Options{})
	c := newCache(t, f)

	recoverer, err := pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = recoverer.Exec(t.Context(), "UPDATE leasecache_fence SET token = token + 1")
	require.NoError(t, err)
	go func() {
		for end := time.Now().Add(time.Minute); c.Stats().Aborted == 0 && time.Now().Before(end); {
			time.Sleep(time.Millisecond)
		}
		_ = recoverer.Rollback(context.Background())
	}()
	runs := 0
	require.NoError(t, c.Update(t.Context(), nil, f.Write(func(ctx context.Context, tx pgx.Tx) error {
		runs++
		return client.Announce(ctx, "k")
	}), client.OnlyAnnounced()))
	require.Equal(t, 2, runs)
	require.EqualValues(t, 1, c.Stats().Committed)
}

// newCache returns a client of a new server, and installs the fence.
func newCache(t *testing.T, f *pgxfence.Fence) *client.Client {
	return newCacheWithFencer(t, f, f)
}

func newCacheWithFencer(t *testing.T, f *pgxfence.Fence, fencer client.Fencer) *client.Client {
	c := testnode.Start(t).Client(t, func(o *client.Options) { o.Fencer, o.Intent = fencer, time.Minute })
	cluster, err := c.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, f.Install(t.Context(), cluster.ID, cluster.Shards))
	return c
}

// BenchmarkWrite is the benchmark of package sqlfence with pgx.
func BenchmarkWrite(b *testing.B) {
	dsn, ok := database.Postgres.DSN(b)
	if !ok {
		return
	}
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, dsn)
	require.NoError(b, err)
	b.Cleanup(pool.Close)
	_, err = pool.Exec(ctx, "CREATE TABLE things (k varchar(20) PRIMARY KEY, n integer NOT NULL)")
	require.NoError(b, err)
	_, err = pool.Exec(ctx, "INSERT INTO things VALUES ('k', 0)")
	require.NoError(b, err)
	f := pgxfence.New(pool, sqlfence.Options{})
	require.NoError(b, f.Install(ctx, "c", 1024))
	in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: "c", Shard: 3})
	require.NoError(b, err)
	write := func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "UPDATE things SET n = n + 1 WHERE k = 'k'")
		return err
	}
	b.Run("bare", func(b *testing.B) {
		for b.Loop() {
			if err := pgx.BeginFunc(ctx, pool, write); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("fenced", func(b *testing.B) {
		for b.Loop() {
			if err := f.InTx(ctx, in, write); err != nil {
				b.Fatal(err)
			}
		}
	})
}
