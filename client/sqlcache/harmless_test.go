package sqlcache_test

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// These tests check that cached queries do the database and its other users no harm.

func valueOf(t *testing.T, w *followed.World, statement string) string {
	t.Helper()
	text, err := textOf(t.Context(), w.Admin, statement)
	require.NoError(t, err)
	return text
}

// hold runs statements in a transaction, and returns the function that ends it.
func hold(t *testing.T, w *followed.World, statements string) (end func()) {
	tx, err := w.Admin.BeginTx(t.Context(), nil)
	require.NoError(t, err)
	_, err = tx.Exec(statements)
	require.NoError(t, err)
	return func() { require.NoError(t, tx.Commit()) }
}

// tracer is called before and after each statement of a pool.
type tracer struct {
	before func(text string)
	after  func(error)
}

func (tr tracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	if tr.before != nil {
		tr.before(data.SQL)
	}
	return ctx
}

func (tr tracer) TraceQueryEnd(_ context.Context, _ *pgx.Conn, data pgx.TraceQueryEndData) {
	if tr.after != nil {
		tr.after(data.Err)
	}
}

func tracedPool(t *testing.T, dsn string, tr tracer, options ...stdlib.OptionOpenDB) *sql.DB {
	config, err := pgx.ParseConfig(dsn)
	require.NoError(t, err)
	config.Tracer = tr
	pool := stdlib.OpenDB(*config, options...)
	t.Cleanup(func() { _ = pool.Close() })
	return pool
}

func TestOwnQueriesAreNotCompiled(t *testing.T) {
	t.Parallel()
	w := followed.New(t, database.Postgres, smallSchema+"; CREATE SCHEMA stats; CREATE EXTENSION pg_stat_statements SCHEMA stats",
		"shared_preload_libraries=pg_stat_statements")
	if valueOf(t, w, "SELECT pg_jit_available() AND current_setting('server_version_num')::int >= 150000") != "true" {
		t.Skip("this server has no JIT, or does not count its use")
	}
	w.Exec("ALTER DATABASE postgres SET jit_above_cost = 50") // as if the catalog were large
	dsn := w.Server.DSN("postgres")
	p := newProgram(t, w.Start(), w.Open("pgx", dsn), client.Options{})
	require.True(t, p.isCached(p.cacheOf(authorOfBook), 1, "Ann"))
	for _, statement := range []string{"-- name: Author :one\n" + authorOfBook, "/* {id} */ " + authorOfBook, "SELECT name FROM author WHERE id = {id}"} {
		out, err := w.Ctl("follow", "explain", statement, "--postgres", dsn).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Regexp(t, `public.book: rows with id = \$1|table = "author" }`, string(out))
	}
	_ = w.Ctl("doctor", "--postgres", dsn).Run() // it misses the fence
	require.NotEmpty(t, valueOf(t, w, "SELECT calls FROM stats.pg_stat_statements WHERE query LIKE '%pubname ~%'"), "doctor has run")

	const costly = "SELECT count(*) FROM book b JOIN author a ON a.id = b.author_id, generate_series(b.id, 2), generate_series(a.id, 2) g WHERE b.id = $1"
	require.True(t, p.isCached(p.cacheOf(costly), 1, "4"))
	require.Equal(t, "true", valueOf(t, w, "SELECT query LIKE '%generate_series(b.id%' FROM stats.pg_stat_statements WHERE jit_functions > 0"), "only the program's statement")
}

func TestReadsDoNotDependOnDerivations(t *testing.T) {
	w := smallWorld(t).Start()
	var begun atomic.Int64
	proceed := make(chan struct{})
	p := newProgram(t, w, tracedPool(t, w.Server.DSN("postgres"), tracer{before: func(text string) {
		if strings.Contains(text, "PREPARE") && !strings.Contains(text, "$1001") {
			begun.Add(1)
			<-proceed
		}
	}}), client.Options{})
	p.pool.SetMaxOpenConns(2)
	caches := []*cache.Cache[int, string]{p.cacheOf(authorOfBook), p.cacheOf(authorOfBook + " ")}
	for _, names := range caches {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		got, err := names.Get(ctx, 1)
		cancel()
		assert.NoError(t, err)
		assert.Equal(t, "Ann", got)
	}
	assert.LessOrEqual(t, begun.Load(), int64(1), "one at a time")
	close(proceed)
	for _, names := range caches {
		p.awaitCached(names, 1, "Ann")
	}
	require.EqualValues(t, 2, begun.Load(), "each has outlived its reader")
	require.Empty(t, p.log.String())
}

func TestOnlyTheStatementWaitsForALock(t *testing.T) {
	w := smallWorld(t).Start()
	var timeouts atomic.Int64
	p := newProgram(t, w, tracedPool(t, w.Server.DSN("postgres")+"&statement_timeout=2s", tracer{after: func(err error) {
		if sqldeps.State(err) == "57014" {
			timeouts.Add(1)
		}
	}}), client.Options{})
	known, unknown := p.cacheOf(authorOfBook), p.cacheOf(authorOfBook+" ")
	require.True(t, p.isCached(known, 1, "Ann"))
	unlock := hold(t, w, "LOCK book")
	for _, names := range []*cache.Cache[int, string]{known, unknown} {
		_, err := names.Get(t.Context(), 2)
		require.ErrorContains(t, err, "statement timeout")
		require.EqualValues(t, 1, timeouts.Swap(0))
	}
	unlock()
	p.awaitCached(unknown, 2, "Bob")
	require.Equal(t, "0", valueOf(t, w, "SELECT count(*) FROM pg_stat_activity WHERE state LIKE 'idle in%' AND application_name = ''"))
}

func TestManyPartitions(t *testing.T) {
	t.Parallel()
	var schema string
	for table, partitions := range map[string]int{"some": 20, "many": 110} {
		schema += fmt.Sprintf("CREATE TABLE %s_days (id int, day int, PRIMARY KEY (id, day)) PARTITION BY LIST (day);", table)
		for day := range partitions {
			schema += fmt.Sprintf("CREATE TABLE %[1]s_%[2]d PARTITION OF %[1]s_days FOR VALUES IN (%[2]d); COMMIT;", table, day)
		}
	}
	w := followed.New(t, database.Postgres, schema+"INSERT INTO some_days VALUES (1, 7)", "max_connections=30", "max_locks_per_transaction=10").Start()
	p := newProgram(t, w, w.Open("postgres", w.Server.DSN("postgres")), client.Options{})
	for i, obstacle := range []string{"LOCK some_3", "SELECT pg_advisory_xact_lock(x'6c65617365636163'::int8)"} { // as another client's large plan
		days := p.cacheOf("SELECT day FROM some_days WHERE id = $1 AND day = 7" + strings.Repeat(" ", i))
		end := hold(t, w, obstacle)
		require.False(t, p.isCached(days, 1, "7"), obstacle)
		end()
		p.awaitCached(days, 1, "7")
	}
	defer hold(t, w, "LOCK many_3")()
	out, err := w.Follow("explain", "SELECT day FROM many_days WHERE id = $1")
	require.NoError(t, err, out)
	require.Contains(t, out, "would lock 222 partitions and indexes")
}

func TestOpenRowsHoldNoLocks(t *testing.T) {
	w := smallWorld(t).Start()
	for _, driver := range []string{"pgx", "postgres"} {
		p := newProgram(t, w, w.Open(driver, w.Server.DSN("postgres")), client.Options{})
		lengths := cache.New(p.c, driver, sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, count int) (string, error) {
			p.loads.Add(1)
			rows, err := q.QueryContext(ctx, "SELECT n, repeat(title, 250000) FROM book, generate_series(1, $1::int) n WHERE id = 1", count)
			if err != nil {
				return "", err
			}
			defer rows.Close()
			var n, sum int
			for text := ""; err == nil && rows.Next(); sum += n * len(text) {
				if err = rows.Scan(&n, &text); err == nil && n == count-2 {
					_, err = w.Admin.Exec("BEGIN; LOCK book NOWAIT; COMMIT")
				}
			}
			return fmt.Sprint(sum), cmp.Or(err, rows.Err())
		}))
		require.True(t, p.isCached(lengths, 3, "6000000"))
		require.True(t, p.isCached(lengths, 40, "820000000"), "more than is read ahead")
	}
}

func TestMissesAreNoRollbacks(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Open("pgx", w.Server.DSN("postgres")+"&application_name=shop"), client.Options{})
	names := p.cacheOf(authorOfBook)
	for id := range 50 {
		require.True(t, p.isCached(names, 3+id, ""))
	}
	require.NoError(t, p.pool.Close()) // a connection reports its counts when it ends
	require.Eventually(t, func() bool {
		return valueOf(t, w, "SELECT pid FROM pg_stat_activity WHERE application_name = 'shop'") == ""
	}, time.Minute, 10*time.Millisecond)
	require.Equal(t, "true true", valueOf(t, w, "SELECT xact_commit >= 50, xact_rollback < 10 FROM pg_stat_database WHERE datname = 'postgres'"))
}

func TestInstallNamesLargeValues(t *testing.T) {
	w := smallWorld(t)
	w.Exec(`CREATE INDEX ON book (author_id); CREATE INDEX ON author (name);
		UPDATE book SET title = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 1600) n); ANALYZE book`)
	for _, mapping := range []string{"", `by_index = ["*"]`} {
		w.Map("tables = ['*']\n" + mapping)
		out, err := w.Follow("install", "--print")
		require.NoError(t, err, out)
		require.Regexp(t, `large values: \S*book \(about 5\d kB a row\)\.`, out)
	}
}

func TestWhatAMissCosts(t *testing.T) {
	t.Parallel()
	w := followed.New(t, database.Postgres, smallSchema+"; CREATE SCHEMA stats; CREATE EXTENSION pg_stat_statements SCHEMA stats",
		"shared_preload_libraries=pg_stat_statements").Start()
	var sent, derived atomic.Int64
	p := newProgram(t, w, tracedPool(t, w.Server.DSN("postgres"), tracer{before: func(text string) {
		if sent.Add(1); strings.HasPrefix(text, "EXPLAIN") {
			derived.Add(1)
		}
	}}), client.Options{})
	for statement, want := range map[string]int64{"SELECT name FROM author WHERE id = $1; -- one": 1, authorOfBook: 2} {
		names := p.cacheOf(statement)
		p.awaitCached(names, 1, "Ann")
		sent.Store(0)
		require.True(t, p.isCached(names, 2, "Bob"))
		require.Equal(t, want, sent.Load(), statement)
	}
	for format, want := range map[string]int64{"SELECT name FROM author WHERE id = 0 /* request %d */": 1, "SELECT name FROM author WHERE id = -%d": 16} {
		names := cache.New(p.c, fmt.Sprint("texts", want), sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, id int) (string, error) {
			p.loads.Add(1)
			return textOf(ctx, q, fmt.Sprintf(format, id))
		}))
		derived.Store(0)
		for id := range 50 {
			_, err := names.Get(t.Context(), id)
			require.NoError(t, err)
		}
		require.LessOrEqual(t, derived.Load(), want, format)
		p.awaitCached(names, 49, "")
	}
	p.requireWarning(1, "seldom have the same text")
	require.Equal(t, "1", valueOf(t, w, "SELECT count(*) FROM stats.pg_stat_statements WHERE query LIKE 'EXPLAIN%'"))
}
