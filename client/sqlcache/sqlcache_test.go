package sqlcache_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lib/pq"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// 1 The statement reads v0. 2 W commits v1, and the follower invalidates the marker. 3 The loader makes a new one. 4 v0 stays.
func TestSchedule_Q1_MarkersComeFirst(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Admin, client.Options{})
	write := ""
	names := cache.New(p.c, "name", sqlcache.Load(p.db, func(_ context.Context, q sqlcache.Conn, id int) (string, error) {
		text, err := textOf(context.Background(), q, authorOfBook, id) // as an ORM that drops the context
		if p.loads.Add(1); write != "" {
			w.Exec(write)
			write = ""
			p.wait()
		}
		return text, err
	}))
	for _, name := range []string{"Amy", "Ada"} { // the statement is new, and then known
		write = "UPDATE author SET name = '" + name + "'"
		require.NoError(t, names.Invalidate(t.Context(), 1))
		_, err := names.Get(t.Context(), 1)
		require.NoError(t, err)
		require.True(t, p.isCached(names, 1, name))
	}
}

// Q3: A function, an operator, a cast or the literal 'now' reads something that has no marker, such as the clock. The client
// does not cache such a statement. It looks for calls in the text of the statement and of its views, rather than in the plan,
// and also checks the arguments.
func TestSchedule_Q3_LoadersThatAreNotCached(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Admin, client.Options{})
	type loader = func(ctx context.Context, q sqlcache.Conn) (string, error)
	cacheOf := func(kind string, load loader, options ...cache.Option) *cache.Cache[int, string] {
		return cache.New(p.c, kind, sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, _ int) (string, error) {
			p.loads.Add(1)
			return load(ctx, q)
		}), options...)
	}
	withArgument := func(statement string, arg any) loader {
		return func(ctx context.Context, q sqlcache.Conn) (string, error) { return textOf(ctx, q, statement, arg) }
	}
	const ifPast = "SELECT name FROM author WHERE id = 1 AND '2020-01-01'::timestamptz < "
	for i, c := range []struct {
		warning string
		load    loader
	}{
		{"no query", func(ctx context.Context, _ sqlcache.Conn) (string, error) {
			return textOf(ctx, w.Admin, authorOfBook, 1)
		}},
		{"Exec", func(ctx context.Context, q sqlcache.Conn) (string, error) {
			_, _ = q.ExecContext(ctx, "SELECT 1")
			return textOf(ctx, q, authorOfBook, 1)
		}},
		{"argument $1", withArgument(ifPast+"$1", "today 00:00:07")},
		{"argument $1", withArgument(ifPast+"$1::text::date", sql.NullString{String: "today 00:00:07", Valid: true})},
		{"argument $1", withArgument(ifPast+"ALL ($1::text[]::date[])", pq.Array([]string{"today 00:00:07"}))},
	} {
		require.False(t, p.isCached(cacheOf(fmt.Sprint("refused", i), c.load), 1, "Ann"), c.warning)
		p.requireWarning(i+1, c.warning)
	}
	require.NotContains(t, p.log.String(), "00:00:07", "arguments are never logged")
	require.True(t, p.isCached(cacheOf("search", withArgument("SELECT name FROM author, (VALUES (1)) v(date) WHERE id = date AND name <> $1", "buy now")), 1, "Ann"))
	require.True(t, p.isCached(cacheOf("time", withArgument(ifPast+"$1", time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC))), 1, "Ann"))

	require.False(t, p.isCached(cacheOf("default", func(ctx context.Context, q sqlcache.Conn) (string, error) {
		_, _ = textOf(ctx, q, "SELECT 1 / (id - id) FROM author")
		return "default", nil
	}), 1, "default"))

	_, err := cacheOf("ignoring", withArgument(authorOfBook, 1), cache.IgnoreParts()).Get(t.Context(), 1)
	require.ErrorIs(t, err, client.ErrInvalid)
	_, err = newProgram(t, w, w.Admin, client.Options{Strict: true}).cacheOf("SELECT now()").Get(t.Context(), 1)
	require.ErrorIs(t, err, client.ErrStrict)
	_, err = p.cacheOf("SELECT * FROM absent").Get(t.Context(), 1)
	require.ErrorContains(t, err, `"absent" does not exist`)
	p.requireWarning(5, "argument")
}

func TestSchedule_Q5_OnlyWhatAFollowerCovers(t *testing.T) {
	w := smallWorld(t)
	uncached := func(pool *sql.DB, o client.Options, warning string) {
		t.Helper()
		p := newProgram(t, w, pool, o)
		p.kinds = int(time.Now().UnixNano())
		authors := p.cacheOf(authorOfBook)
		_, err := authors.Get(t.Context(), 1)
		require.NoError(t, err)
		p.requireWarning(1, warning) // already the first load finds it out
		require.False(t, p.isCached(authors, 1, "Ann"))
		p.requireWarning(1, warning)
	}
	uncached(w.Admin, client.Options{}, "no follower has announced")
	_, err := w.Follow("install")
	require.NoError(t, err)
	uncached(w.Admin, client.Options{}, "no follower has given a proof")
	w.Start()
	uncached(w.Admin, client.Options{Namespace: "other/"}, "namespace")

	w.Exec("CREATE DATABASE second")
	second := w.Open("pgx", w.Server.DSN("second"))
	_, err = second.Exec(smallSchema)
	require.NoError(t, err)
	uncached(second, client.Options{}, "another database")
	require.ErrorIs(t, newProgram(t, w, second, client.Options{}).db.Wait(t.Context()), client.ErrInvalid)

	// The follower has not seen the catalog from which this would be derived.
	p := newProgram(t, w, w.Admin, client.Options{})
	resume := w.PauseFollower()
	w.Exec("CREATE VIEW names AS SELECT name FROM author WHERE id = 1")
	names := p.cacheOf("TABLE names")
	require.False(t, p.isCached(names, 1, "Ann"))
	resume()
	p.wait()
	require.True(t, p.isCached(names, 1, "Ann"))
	require.Empty(t, p.log.String(), "a migration causes no warning")

	_, err = w.Follow("uninstall")
	require.NoError(t, err)
	w.Exec("UPDATE author SET name = 'Amy'")
	require.False(t, p.isCached(names, 1, "Amy"))
}

func TestSchedule_Q4_Replica(t *testing.T) {
	w := smallWorld(t).Start()
	replica, err := w.Server.Clone("--write-recovery-conf")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, replica.Stop()) })
	proxy, err := database.NewProxy(w.Server.Addr())
	require.NoError(t, err)
	defer proxy.Close()
	p := newProgram(t, w, w.Open("pgx", strings.Replace(w.Server.DSN("postgres"), w.Server.Addr(), proxy.Addr(), 1)), client.Options{})
	names := p.cacheOf(authorOfBook)
	require.True(t, p.isCached(names, 1, "Ann"))

	p.pool.SetMaxIdleConns(0)
	proxy.Redirect(replica.Addr())
	require.False(t, p.isCached(names, 2, "Bob"), "although the statement is known")
	p.requireWarning(1, "replica")
}

func TestSchedule_Q7_DeadFollower(t *testing.T) {
	const bound = 2 * time.Second
	w := smallWorld(t).Start("--bound", bound.String())
	p := newProgram(t, w, w.Admin, client.Options{})
	names := p.cacheOf(authorOfBook)
	require.Eventually(t, func() bool { return p.isCached(names, 1, "Ann") }, time.Minute, time.Millisecond)
	w.KillFollower()
	w.Exec("UPDATE author SET name = 'Amy'")
	p.wait()
	require.False(t, p.isCached(names, 1, "Amy"))
	w.Start()
	require.True(t, p.isCached(names, 1, "Amy"))
}

// Q9: 1 A statement is derived. 2 It runs on a connection where its names mean other tables. 3 One of these changes.
func TestSchedule_Q9_NamesMeanOtherTables(t *testing.T) {
	t.Parallel()
	t.Run("with guards", func(t *testing.T) { namesMeanOtherTables(t, "") })
	t.Run("in transactions", func(t *testing.T) { namesMeanOtherTables(t, "&default_transaction_isolation=serializable") })
}

func namesMeanOtherTables(t *testing.T, settings string) {
	w := smallWorld(t)
	w.Exec(`CREATE SCHEMA postgres; CREATE SCHEMA v2; CREATE TABLE v2.author (LIKE public.author INCLUDING ALL); INSERT INTO v2.author VALUES (1, 'Eve')`)
	w.Map(`tables = ["*.*"]`)
	p := newProgram(t, w.Start(), w.Open("pgx", w.Server.DSN("postgres")+settings), client.Options{})
	p.pool.SetMaxOpenConns(1)
	names := p.cacheOf("SELECT name FROM author WHERE id = $1")
	change := func(statement, want string) {
		t.Helper()
		w.Exec(statement)
		p.wait()
		p.isCached(names, 1, want)
		require.True(t, p.isCached(names, 1, want))
	}
	change("SELECT", "Ann")
	change("CREATE VIEW postgres.author AS TABLE v2.author", "Eve")
	change("DROP VIEW postgres.author", "Ann")

	change("ALTER DATABASE postgres SET search_path = v2, public", "Ann")
	p.pool.SetMaxIdleConns(0)
	change("UPDATE public.author SET name = 'Amy'", "Eve")
	change("UPDATE v2.author SET name = 'Ivy'", "Ivy")
}

// Q9: 1 A statement is derived. 2 It reads a table that nobody follows. 3 That table is gone before the follower has looked.
func TestSchedule_Q9_TablesThatComeAndGo(t *testing.T) {
	w := smallWorld(t)
	w.Exec(`CREATE TABLE sale (id int, year int, n int, PRIMARY KEY (id, year)) PARTITION BY LIST (year);
		CREATE TABLE sale_1 PARTITION OF sale FOR VALUES IN (1); CREATE TABLE poet () INHERITS (author); ALTER TABLE poet ADD PRIMARY KEY (id);
		CREATE SCHEMA staging; CREATE TABLE staging.sale_2 (LIKE sale INCLUDING ALL); INSERT INTO staging.sale_2 VALUES (1, 2, 100)`)
	p := newProgram(t, w.Start("--bound=1m"), w.Open("pgx", w.Server.DSN("postgres")), client.Options{})
	p.pool.SetMaxOpenConns(1)
	for _, c := range []struct{ statement, come, meanwhile, leave, want string }{
		{"SELECT title FROM book WHERE id = $1", "CREATE TEMP TABLE book AS SELECT 1 AS id, 'Draft' AS title", "Draft", "DROP TABLE pg_temp.book", "Owls"},
		{"SELECT n FROM sale WHERE id = $1", "ALTER TABLE sale ATTACH PARTITION staging.sale_2 FOR VALUES IN (2)", "100", "ALTER TABLE sale DETACH PARTITION staging.sale_2", ""},
		{"SELECT name FROM author WHERE id = $1", "CREATE TABLE guest () INHERITS (author); INSERT INTO guest VALUES (1, 'Eve')", "Ann; Eve", "DROP TABLE guest", "Ann"},
	} {
		p.wait()
		values := p.cacheOf(c.statement)
		require.True(t, p.isCached(values, 9, ""))
		resume := w.PauseFollower()
		_, err := p.pool.Exec(c.come)
		require.NoError(t, err)
		got, err := values.Get(t.Context(), 1)
		require.NoError(t, err)
		require.Equal(t, c.meanwhile, got)
		_, err = p.pool.Exec(c.leave)
		require.NoError(t, err)
		resume()
		p.wait()
		// No read may be old. But a heartbeat that has seen the table after all may still invalidate, so a hit may come late.
		p.awaitCached(values, 1, c.want)
	}
}

func TestEarlierLoader(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Admin, client.Options{})
	_, err := cache.New(p.c, "kind1", func(context.Context, int) (string, error) { return "old", nil }, cache.NoFingerprint()).Get(t.Context(), 1)
	require.NoError(t, err)
	require.True(t, p.isCached(p.cacheOf(authorOfBook, cache.NoFingerprint()), 1, "Ann"))
}

// Q37: 1 A driver sends a statement. 2 A pooler gives it another session. 3 It sends the arguments, and gets another statement's row.
func TestSchedule_Q37_TwoStepsBehindAPooler(t *testing.T) {
	const rows = 200
	w := smallWorld(t)
	w.Exec(`CREATE TABLE credit AS SELECT id, 'credit' AS kind FROM generate_series(0, 200) id; ALTER TABLE credit ADD PRIMARY KEY (id);
		CREATE TABLE debit AS SELECT id, 'debit' AS kind FROM credit; ALTER TABLE debit ADD PRIMARY KEY (id)`)
	w.Start()
	bouncer := database.PgBouncer(t, w.Server.Addr())
	if bouncer == nil {
		t.Skip("PgBouncer is not installed")
	}
	dsn := strings.Replace(w.Server.DSN("postgres"), w.Server.Addr(), bouncer.Addr, 1)
	for driver, options := range map[string]string{"postgres": "", "pgx": "&default_query_exec_mode=describe_exec"} {
		p := newProgram(t, w, w.Open(driver, dsn+options), client.Options{})
		caches := make(map[string]*cache.Cache[int, string])
		for _, table := range []string{"credit", "debit"} {
			caches[table] = p.cacheOf("SELECT kind FROM " + table + " WHERE id = $1").Tenant(driver)
		}
		for table, values := range caches {
			require.Eventually(t, func() bool {
				before := p.c.Stats().Hits
				_, err := values.Get(t.Context(), 0)
				return err == nil && p.c.Stats().Hits > before
			}, time.Minute, time.Millisecond, table)
		}
		var readers sync.WaitGroup
		for table, values := range caches {
			for first := range 4 {
				readers.Go(func() {
					for id := 1 + first; id <= rows; id += 4 {
						got, err := values.Get(t.Context(), id)
						if !assert.NoError(t, err, driver) || !assert.Equal(t, table, got, driver) {
							return
						}
					}
				})
			}
		}
		readers.Wait()
	}
}

// TestPools has a role that only reads, one connection, nested and batch loaders, a tenant and a missing row.
func TestPools(t *testing.T) {
	w := smallWorld(t)
	w.Exec("CREATE ROLE reader LOGIN; ALTER ROLE reader SET default_transaction_read_only = on; GRANT SELECT ON author, book TO reader")
	w.Start()
	direct := w.Server.DSN("postgres")
	pools := map[string]*sql.DB{
		"pgx":    w.Open("pgx", strings.Replace(direct, "//postgres", "//reader", 1)),
		"lib/pq": w.Open("postgres", strings.Replace(direct, "//postgres", "//reader", 1)),
	}
	if bouncer := database.PgBouncer(t, w.Server.Addr()); bouncer != nil {
		pooled := strings.Replace(direct, w.Server.Addr(), bouncer.Addr, 1)
		pools["pgx behind PgBouncer"] = w.Open("pgx", pooled+"&default_query_exec_mode=exec")
		pools["pgx behind PgBouncer, simple"] = w.Open("pgx", pooled+"&default_query_exec_mode=simple_protocol")
		pools["lib/pq behind PgBouncer"] = w.Open("postgres", pooled)
	}
	for name, pool := range pools {
		pool.SetMaxOpenConns(1)
		p := newProgram(t, w, pool, client.Options{})
		authors := cache.NewBatch(p.c, "author", sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, ids []int) (map[int]string, error) {
			prepared, err := q.PrepareContext(ctx, "SELECT name FROM author WHERE id = $1")
			found := make(map[int]string)
			for i := 0; err == nil && i < len(ids); i++ {
				var name string
				err = prepared.QueryRowContext(ctx, ids[i]).Scan(&name)
				found[ids[i]] = name
			}
			return found, err
		})).Tenant(name)
		books := cache.New(p.c, "book", sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, id int) (string, error) {
			p.loads.Add(1)
			var author int
			if err := q.QueryRowContext(ctx, "SELECT author_id FROM book WHERE id = $1", id).Scan(&author); err != nil {
				return "", err
			}
			return authors.Get(ctx, author)
		})).Tenant(name)

		w.Exec("DELETE FROM book WHERE id = 3; UPDATE author SET name = 'Ann'")
		p.wait()
		for range 2 {
			_, err := books.Get(t.Context(), 3)
			require.ErrorIs(t, err, cache.ErrNotFound, name)
		}
		require.EqualValues(t, 1, p.loads.Load(), "%s: %s", name, &p.log)
		for _, change := range [][2]string{{"INSERT INTO book VALUES (3, 1, 'Cats')", "Ann"}, {"UPDATE author SET name = 'Amy'", "Amy"}} {
			w.Exec(change[0])
			p.wait()
			require.True(t, p.isCached(books, 3, change[1]), name)
		}
		require.Empty(t, p.log.String(), name)
		for range 3 { // each session of the pooler
			var left int
			require.NoError(t, pool.QueryRow(`SELECT count(*) FROM pg_prepared_statements WHERE name LIKE 'leasecache%'`).Scan(&left))
			require.Zero(t, left, name)
		}
	}
}

func TestRowsThatStayOpen(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Open("pgx", w.Server.DSN("postgres")), client.Options{})
	var kept sqlcache.Conn
	got, err := cache.New(p.c, "all", sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, _ int) (string, error) {
		rows, err := q.QueryContext(ctx, "SELECT id FROM book")
		if err != nil {
			return "", err
		}
		types, err := rows.ColumnTypes()
		assert.NoError(t, err)
		assert.Equal(t, "INT4", types[0].DatabaseTypeName())
		kept = q
		return textOf(ctx, q, authorOfBook, 1)
	})).Get(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, "Ann", got)
	require.Zero(t, p.pool.Stats().InUse)
	_, err = textOf(t.Context(), kept, authorOfBook, 1)
	require.Error(t, err)
}

func TestWithAFenceAndRules(t *testing.T) {
	w := smallWorld(t)
	fence := sqlfence.Postgres(w.Admin, sqlfence.Options{})
	p := newProgram(t, w, w.Admin, client.Options{Fencer: fence})
	info, err := p.c.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, fence.Install(t.Context(), info.ID, info.Shards))
	w.Map(`tables = ["*"]
		rule = [{ key = "title:{id:int}", from = [{ table = "book" }] }]`)
	w.Start()
	names := p.cacheOf(authorOfBook, cache.Followed())
	titles := cache.New(p.c, "title", sqlfence.Load(fence, func(ctx context.Context, tx sqlfence.Conn, id int) (string, error) {
		p.loads.Add(1)
		return textOf(ctx, tx, "SELECT title FROM book WHERE id = $1", id)
	}), cache.Followed())
	require.True(t, p.isCached(names, 1, "Ann") && p.isCached(titles, 1, "Owls"))
	w.Exec("UPDATE book SET title = 'Bats', author_id = 2")
	p.wait()
	require.True(t, p.isCached(names, 1, "Bob") && p.isCached(titles, 1, "Bats"))
	doctor, _ := w.Ctl("doctor").CombinedOutput()
	require.NotContains(t, string(doctor), "No rule covers")

	// Only a reader can end the doubt of the announcement's shard.
	out, err := w.Ctl("flush", "--doubt", "--yes").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Eventually(t, func() bool { return p.isCached(names, 1, "Bob") }, time.Minute, 10*time.Millisecond)
}

func TestInstallation(t *testing.T) {
	t.Parallel()
	w := followed.New(t, database.Postgres, librarySchema)
	w.Map(`tables = ["public.*", "other.Fee", "none.*", "chosen"]`)
	out, err := w.Follow("install")
	require.NoError(t, err, out)
	for _, note := range []string{
		`keyless is left out.*no primary key`, `scratch is left out.*unlogged`, `private is left out.*row security`, `totals is left out.*materialized`,
		`chosen is left out.*view`, `no table matches none\.\*`, `follow 8 of the 13 tables`,
	} {
		assert.Regexp(t, note, out)
	}
	var withFullIdentity int
	require.NoError(t, w.Admin.QueryRow("SELECT count(*) FROM pg_class WHERE relreplident = 'f'").Scan(&withFullIdentity))
	assert.Zero(t, withFullIdentity)
	w.Exec("CREATE TABLE no_columns (); ALTER TABLE no_columns REPLICA IDENTITY FULL")
	out, err = w.Follow("install")
	require.NoError(t, err, out)
	w.Exec("DROP TABLE no_columns; UPDATE keyless SET n = 1; CREATE TABLE later (id int PRIMARY KEY); ALTER TABLE author DROP CONSTRAINT author_pkey")

	w.Map(`tables = ["public.*"]`)
	out, err = w.Follow("install", "--print")
	require.NoError(t, err, out)
	assert.Contains(t, out, `DROP TABLE ONLY "other"."fee", ONLY "public"."author"`, "so that it accepts writes again")
	assert.Contains(t, out, `ADD TABLE ONLY "public"."later"`)

	for mapping, want := range map[string]string{
		`tables = ["typo"]`:    "the table typo does not exist",
		`tables = ["keyless"]`: "no table in tables can be followed",
		"tables = [\"*\"]\nrule = [{ key = \"sql:{id}\", from = [{ table = \"book\" }] }]": "belong to cached queries",
	} {
		w.Map(mapping)
		out, err = w.Follow("install")
		assert.Error(t, err)
		assert.Contains(t, out, want)
	}
}

func TestRights(t *testing.T) {
	w := smallWorld(t)
	add := func(name string, grants ...string) (secret string) {
		args := []string{"user", "add", name, "-o", "json"}
		for _, g := range grants {
			args = append(args, "--allow", g)
		}
		out, err := w.Ctl(args...).Output()
		require.NoError(t, err)
		var made struct{ Secret string }
		require.NoError(t, json.Unmarshal(out, &made))
		return made.Secret
	}
	w.User, w.Secret = "follower", add("follower", "administer=shop/")
	w.Start()
	user := func(name string, grants ...string) *program {
		return newProgram(t, w, w.Admin, client.Options{Username: name, Password: add(name, append(grants, "read,write=shop/kind")...)})
	}
	lacking, p := user("lacking"), user("app", "read,write=shop/sql:", "read=shop/sqlwait:")
	require.False(t, lacking.isCached(lacking.cacheOf(authorOfBook), 1, "Ann"))
	lacking.requireWarning(1, "read and write on the prefix sql:")
	names := p.cacheOf(authorOfBook)
	require.True(t, p.isCached(names, 1, "Ann"))
	w.Exec("UPDATE author SET name = 'Amy'")
	p.wait()
	require.True(t, p.isCached(names, 1, "Amy"))
	require.Empty(t, p.log.String())
}

// Q4: 1 A program leaves a transaction open on a connection of its pool. 2 A loader reads an old snapshot there, or rows that are rolled back.
func TestSchedule_Q4_ForgottenTransaction(t *testing.T) {
	w := smallWorld(t).Start()
	for i, open := range []string{"BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT", "BEGIN; UPDATE book SET author_id = 1"} {
		p := newProgram(t, w, w.Open("postgres", w.Server.DSN("postgres")), client.Options{})
		p.pool.SetMaxOpenConns(1)
		p.kinds = i
		names := p.cacheOf(authorOfBook)
		p.awaitCached(names, 1, "Ann")
		_, err := p.pool.Exec(open)
		require.NoError(t, err)
		w.Exec("UPDATE author SET name = 'Ben' WHERE id = 2")
		p.awaitCached(names, 2, "Ben")
	}
}

// The examples need a database, so `go test` does not run them by itself.
func TestExamples(t *testing.T) {
	w := followed.New(t, database.Postgres, smallSchema).Start()
	t.Setenv("CACHE_ADDR", w.Node.Listen)
	t.Setenv("DATABASE_URL", w.Server.DSN("postgres"))
	output, input, err := os.Pipe()
	require.NoError(t, err)
	defer output.Close()
	stdout := os.Stdout
	os.Stdout = input
	ExampleConnector()
	ExampleLoad()
	os.Stdout = stdout
	require.NoError(t, input.Close())
	printed, err := io.ReadAll(output)
	require.NoError(t, err)
	require.Equal(t, "Anna\nAnnie\nBob <nil>\nBobby <nil>\n", string(printed))
}
