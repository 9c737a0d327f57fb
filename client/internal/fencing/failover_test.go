package fencing_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
	"github.com/leasecache/leasecache/internal/test/process"
)

// historian is a fence of package sqlfence or pgxfence.
type historian interface {
	client.Fencer
	History(context.Context) (uint64, error)
}

// program is a strict client with its log.
type program struct {
	*client.Client
	t     *testing.T
	fence historian
	log   process.Output
}

func newProgram(t *testing.T, connect func(client.Options) *client.Client, fence historian) *program {
	p := &program{t: t, fence: fence}
	p.Client = connect(client.Options{Fencer: fence, Strict: true, RequestTimeout: time.Minute, Logger: slog.New(slog.NewTextHandler(&p.log, nil))})
	require.NoError(t, p.Ready(t.Context()))
	return p
}

// requireFailovers waits until the client knows the present sign of its database, and has counted and logged so many failovers.
func (p *program) requireFailovers(want int) {
	p.t.Helper()
	require.Eventually(p.t, func() bool {
		_, _ = p.Peek(p.t.Context(), "probe")
		present, _ := p.fence.History(p.t.Context()) // the pool may still have dead connections
		return present != 0 && present == hook.Of(p.Client).Fences.Sign()
	}, time.Minute, 10*time.Millisecond, "%s", &p.log)
	require.EqualValues(p.t, want, p.Stats().Warnings["failover"])
	require.Equal(p.t, want, strings.Count(p.log.String(), "cause=failover"))
}

func startServer(t *testing.T, kind *database.Kind) *database.Server {
	if !kind.Wanted(t) {
		t.SkipNow()
	}
	t.Parallel()
	server, err := kind.Start()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Stop()) })
	return server
}

func open(t *testing.T, driver, dsn string) *sql.DB {
	db, err := sql.Open(driver, dsn)
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func exec(t *testing.T, db *sql.DB, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		_, err := db.Exec(statement)
		require.NoError(t, err, statement)
	}
}

func pgxFence(t *testing.T, dsn string) *pgxfence.Fence {
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pgxfence.New(pool, sqlfence.Options{})
}

// A standby that lacks the last commit is promoted. The caches heal, with a follower's rule and without one.
func TestALaggingStandbyIsPromoted(t *testing.T) {
	t.Parallel()
	w := followed.New(t, database.Postgres, `CREATE TABLE ruled (id int PRIMARY KEY, cents int); INSERT INTO ruled VALUES (1, 100);
		CREATE TABLE plain (id int PRIMARY KEY, cents int); INSERT INTO plain VALUES (1, 100); CREATE TABLE queried (id int PRIMARY KEY)`)
	standby, err := w.Server.Clone("--write-recovery-conf")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, standby.Stop()) })
	w.DSN = fmt.Sprintf("postgres://postgres@%s,%s/postgres?sslmode=disable&target_session_attrs=read-write", w.Server.Addr(), standby.Addr())
	w.Map("tables = ['public.queried']\n[[rule]]\nkey = 'ruled:{id:int}'\nfrom = [{ table = 'ruled' }]")
	out, err := w.Ctl("fence", "install", "--postgres", w.DSN).CombinedOutput()
	require.NoError(t, err, "%s", out)
	w.Start()

	fence := sqlfence.Postgres(w.Open("pgx", w.DSN), sqlfence.Options{})
	programs := []*program{newProgram(t, w.Client, fence), newProgram(t, w.Client, pgxFence(t, w.DSN))}
	for _, p := range programs {
		p.requireFailovers(0)
	}
	sessions := store.New[string, string](w.Client(client.Options{Logger: slog.New(slog.DiscardHandler)}), "session", time.Hour).MayLose()
	require.NoError(t, sessions.Set(t.Context(), "ann", "logged in"))

	second := w.Open("pgx", standby.DSN("postgres"))
	await := func(condition string) {
		require.Eventually(t, func() (ok bool) { return second.QueryRow("SELECT "+condition).Scan(&ok) == nil && ok }, time.Minute, 5*time.Millisecond)
	}
	await("EXISTS (SELECT FROM pg_publication) AND EXISTS (SELECT FROM leasecache_fence)")
	exec(t, second, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	await("NOT EXISTS (SELECT FROM pg_stat_wal_receiver) AND current_setting('primary_conninfo') = ''")

	prices := map[string]*cache.Cache[int, int]{}
	isCachedAs := func(table string, want int) bool {
		cents, err := prices[table].Get(t.Context(), 1)
		kept, _ := programs[0].Peek(t.Context(), prices[table].Key(1))
		return err == nil && cents == want && kept.Status == client.Hit
	}
	for _, table := range []string{"ruled", "plain"} {
		prices[table] = cache.New(programs[0].Client, table, sqlfence.Query[int](fence, "SELECT cents FROM "+table+" WHERE id = $1", sqlfence.RowTo[int]))
		require.NoError(t, prices[table].Update(t.Context(), 1, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
			_, err := tx.ExecContext(ctx, "UPDATE "+table+" SET cents = 200")
			return err
		}), client.WithIntent(time.Minute)))
		out, err := w.Ctl("follow", "wait").CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Eventually(t, func() bool { return isCachedAs(table, 200) }, time.Minute, 5*time.Millisecond)
	}

	require.NoError(t, w.Server.Stop())
	exec(t, second, "SELECT pg_promote()")
	for _, p := range programs {
		p.requireFailovers(1)
	}
	require.Eventually(t, func() bool { return isCachedAs("ruled", 100) }, time.Minute, 5*time.Millisecond, "the rule heals")
	cents, err := prices["plain"].Get(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, 100, cents)
	require.Eventually(t, func() bool { return isCachedAs("plain", 100) }, time.Minute, 5*time.Millisecond, "it is cached again")
	session, err := sessions.Get(t.Context(), "ann")
	require.NoError(t, err)
	require.Equal(t, "logged in", session)
}

func TestACrashOfPostgresChangesTheSignAndACleanRestartDoesNot(t *testing.T) {
	for name, kind := range map[string]*database.Kind{"installed": database.Postgres, "18": database.Postgres18} {
		t.Run(name, func(t *testing.T) {
			server := startServer(t, kind)
			dsn, connect := server.DSN("postgres"), clienttest.Start(t).Client
			programs := []*program{newProgram(t, connect, pgxFence(t, dsn))}
			for _, driver := range []string{"pgx", "postgres"} {
				programs = append(programs, newProgram(t, connect, sqlfence.Postgres(open(t, driver, dsn), sqlfence.Options{})))
			}
			requireFailovers := func(want int) {
				for _, p := range programs {
					p.requireFailovers(want)
				}
			}
			requireFailovers(0)
			require.NoError(t, server.ShutDown(time.Minute))
			require.NoError(t, server.Crash()) // only starts it
			requireFailovers(0)
			require.NoError(t, server.Crash())
			requireFailovers(1)
		})
	}
}

func TestARoleThatMayNotAskLeavesNoError(t *testing.T) {
	server := startServer(t, database.Postgres)
	admin, connect := open(t, "pgx", server.DSN("postgres")), clienttest.Start(t).Client
	newProgram(t, connect, sqlfence.Postgres(admin, sqlfence.Options{}))
	exec(t, admin, "CREATE ROLE shop LOGIN", "GRANT ALL ON leasecache_fence TO shop", "REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM public")
	before, err := server.Log()
	require.NoError(t, err)
	fence := sqlfence.Postgres(open(t, "pgx", strings.Replace(server.DSN("postgres"), "postgres@", "shop@", 1)), sqlfence.Options{})
	p := newProgram(t, connect, fence)
	sign, err := fence.History(t.Context())
	require.NoError(t, err)
	require.Zero(t, sign)
	require.Empty(t, p.log.String())
	after, err := server.Log()
	require.NoError(t, err)
	require.NotContains(t, strings.TrimPrefix(after, before), "pg_current_wal_lsn")

	exec(t, admin, "GRANT EXECUTE ON FUNCTION pg_current_wal_lsn TO shop")
	p.requireFailovers(0)
}

// A promoted replica has another server id. The test gives the primary one.
func TestAnotherServerOfMySQLChangesTheSign(t *testing.T) {
	for name, kind := range map[string]*database.Kind{"mariadb": database.MariaDB, "mysql": database.MySQL} {
		t.Run(name, func(t *testing.T) {
			server := startServer(t, kind)
			admin := open(t, "mysql", server.DSN(""))
			exec(t, admin, "CREATE DATABASE shop")
			p := newProgram(t, clienttest.Start(t).Client, sqlfence.MySQL(open(t, "mysql", server.DSN("shop")), sqlfence.Options{}))
			p.requireFailovers(0)
			exec(t, admin, "SET GLOBAL server_id = 77")
			p.requireFailovers(1)
		})
	}
}

func TestARestoredDumpChangesTheSign(t *testing.T) {
	server := startServer(t, database.Postgres)
	db := open(t, "pgx", server.DSN("postgres"))
	p := newProgram(t, clienttest.Start(t).Client, sqlfence.Postgres(db, sqlfence.Options{}))
	exec(t, db, "VACUUM FULL", "REINDEX TABLE leasecache_fence", "CHECKPOINT", "SELECT pg_switch_wal()", "SELECT pg_stat_reset()")
	p.requireFailovers(0)
	exec(t, db, `CREATE TABLE restored (LIKE leasecache_fence INCLUDING ALL); INSERT INTO restored SELECT * FROM leasecache_fence;
		DROP TABLE leasecache_fence CASCADE; ALTER TABLE restored RENAME TO leasecache_fence`)
	p.requireFailovers(1)
}

// statements counts what a pool sends.
type statements struct{ atomic.Int32 }

func (s *statements) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	s.Add(1)
	return ctx
}

func (*statements) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestAProbeIsOneStatement(t *testing.T) {
	config, err := pgxpool.ParseConfig(startServer(t, database.Postgres).DSN("postgres"))
	require.NoError(t, err)
	sent := new(statements)
	config.ConnConfig.Tracer = sent
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()
	db := stdlib.OpenDB(*config.ConnConfig)
	defer func() { require.NoError(t, db.Close()) }()

	own := pgxfence.New(pool, sqlfence.Options{})
	require.NoError(t, own.Install(t.Context(), "c1", 4))
	for _, fence := range []historian{own, sqlfence.Postgres(db, sqlfence.Options{})} {
		first, err := fence.History(t.Context())
		require.NoError(t, err)
		sent.Store(0)
		sign, err := fence.History(t.Context())
		require.NoError(t, err)
		require.Equal(t, first, sign)
		require.EqualValues(t, 1, sent.Load())
	}
}
