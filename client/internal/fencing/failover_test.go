package fencing_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
	"github.com/leasecache/leasecache/internal/test/process"
)

// program is a strict client with its log.
type program struct {
	*client.Client
	t   *testing.T
	log process.Output
}

func newProgram(t *testing.T, connect func(client.Options) *client.Client, fence client.Fencer) *program {
	p := &program{t: t}
	p.Client = connect(client.Options{Fencer: fence, Strict: true, RequestTimeout: time.Minute, Logger: slog.New(slog.NewTextHandler(&p.log, nil))})
	require.NoError(t, p.Ready(t.Context()))
	return p
}

// checkUntil lets the client check its fence again and again, as it does every 20 s.
func (p *program) checkUntil(done func() bool) {
	p.t.Helper()
	require.Eventually(p.t, func() bool {
		hook.Of(p.Client).Fences.AgeAnswer(20 * time.Second)
		_, _ = p.GetWithLease(p.t.Context(), "probe", client.LeaseOptions{})
		return done()
	}, time.Minute, 10*time.Millisecond, "%s", &p.log)
}

// requireWarnings waits until the client knows the present history of its database, and has warned so often.
func (p *program) requireWarnings(want int) {
	p.t.Helper()
	fences := hook.Of(p.Client).Fences
	p.checkUntil(func() bool {
		present, _ := fences.Historian().History(p.t.Context()) // the pool may still have dead connections
		return present != "" && present == fences.History() && p.Stats().Warnings["failover"] >= uint64(want)
	})
	require.EqualValues(p.t, want, p.Stats().Warnings["failover"])
	require.Equal(p.t, want, strings.Count(p.log.String(), "leasectl flush --doubt"))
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

// A standby that lacks the last commit is promoted. The client warns, and a follower's rule heals its cache.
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
		p.requireWarnings(0)
	}
	sessions := store.New[string, string](w.Client(client.Options{Logger: slog.New(slog.DiscardHandler)}), "session", time.Hour)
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
		p.requireWarnings(1)
	}
	require.Eventually(t, func() bool { return isCachedAs("ruled", 100) }, time.Minute, 5*time.Millisecond, "the rule heals")
	require.True(t, isCachedAs("plain", 200), "without a rule, only the warning helps")
	session, err := sessions.Get(t.Context(), "ann")
	require.NoError(t, err)
	require.Equal(t, "logged in", session)

	out, err = w.Ctl("flush", "--doubt").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Eventually(t, func() bool { return isCachedAs("plain", 100) }, time.Minute, 5*time.Millisecond, "its cure heals")
}

func TestACrashOfPostgresWarnsAndACleanRestartDoesNot(t *testing.T) {
	for name, kind := range map[string]*database.Kind{"installed": database.Postgres, "18": database.Postgres18} {
		t.Run(name, func(t *testing.T) {
			server := startServer(t, kind)
			dsn, connect := server.DSN("postgres"), clienttest.Start(t).Client
			programs := []*program{newProgram(t, connect, pgxFence(t, dsn))}
			for _, driver := range []string{"pgx", "postgres"} {
				programs = append(programs, newProgram(t, connect, sqlfence.Postgres(open(t, driver, dsn), sqlfence.Options{})))
			}
			requireWarnings := func(want int) {
				for _, p := range programs {
					p.requireWarnings(want)
				}
			}
			requireWarnings(0)
			require.NoError(t, server.ShutDown(time.Minute))
			require.NoError(t, server.Crash()) // only starts it
			requireWarnings(0)
			require.NoError(t, server.Crash())
			requireWarnings(1)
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
	p.checkUntil(hook.Of(p.Client).Fences.HasBeenRefused)
	require.Empty(t, p.log.String())
	after, err := server.Log()
	require.NoError(t, err)
	require.NotContains(t, strings.TrimPrefix(after, before), "pg_current_wal_lsn")

	exec(t, admin, "GRANT EXECUTE ON FUNCTION pg_current_wal_lsn TO shop")
	p.requireWarnings(0)
}

// A promoted replica has another server id. The test gives the primary one.
func TestAnotherServerOfMySQLWarns(t *testing.T) {
	for name, kind := range map[string]*database.Kind{"mariadb": database.MariaDB, "mysql": database.MySQL} {
		t.Run(name, func(t *testing.T) {
			server := startServer(t, kind)
			admin := open(t, "mysql", server.DSN(""))
			exec(t, admin, "CREATE DATABASE shop")
			p := newProgram(t, clienttest.Start(t).Client, sqlfence.MySQL(open(t, "mysql", server.DSN("shop")), sqlfence.Options{}))
			p.requireWarnings(0)
			exec(t, admin, "SET GLOBAL server_id = 77")
			p.requireWarnings(1)
		})
	}
}

// slowHistory is a Fencer whose question takes some time.
type slowHistory struct {
	fencing.Handle
	takes   time.Duration
	results chan error
}

func (*slowHistory) Fence(context.Context, string, uint32, uint64) error { return nil }
func (*slowHistory) Installed(context.Context, string, uint32) error     { return nil }

func (h *slowHistory) History(ctx context.Context) (string, error) {
	_ = nap.Sleep(ctx, h.takes)
	h.results <- ctx.Err()
	return "a", ctx.Err()
}

func TestCloseLetsAQuickQuestionEnd(t *testing.T) {
	for name, c := range map[string]struct {
		runsFor, takes time.Duration
		results        []error
	}{
		"a short command":    {100 * time.Millisecond, time.Second, nil},
		"a quick question":   {250 * time.Millisecond, 100 * time.Millisecond, []error{nil}},
		"a hanging question": {250 * time.Millisecond, time.Hour, []error{context.Canceled}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				fence := &slowHistory{takes: c.takes, results: make(chan error, 1)}
				fence.Handle = fencing.NewHandle(fence)
				began := time.Now()
				p := newProgram(t, clienttest.Start(t).Client, fence)
				time.Sleep(c.runsFor)
				require.NoError(t, p.Close())
				require.Less(t, time.Since(began), time.Second)
				close(fence.results)
				var results []error
				for err := range fence.results {
					results = append(results, err)
				}
				require.Equal(t, c.results, results)
			})
		})
	}
}
