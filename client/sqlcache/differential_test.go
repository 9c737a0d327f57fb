package sqlcache_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
	"github.com/leasecache/leasecache/internal/test/process"
)

var (
	seed  = flag.Uint64("seed", 1, "of the differential test")
	steps = flag.Int("steps", defaultSteps(), "how many changes the differential test makes")
)

// defaultSteps leaves the full length to runs without the race detector, such as `make newest`.
func defaultSteps() int {
	if process.RaceEnabled {
		return 24
	}
	return 80
}

const librarySchema = `
CREATE TYPE state AS ENUM ('new', 'worn');
CREATE TABLE author (id int PRIMARY KEY, n int, ref int);
CREATE TABLE book (id int PRIMARY KEY, n int, ref int, state state DEFAULT 'new', bought timestamptz DEFAULT '2020-02-03');
CREATE TABLE "Shelf: à" (id int PRIMARY KEY, n int, ref int);
CREATE TABLE loan (id int PRIMARY KEY, n int, ref int) PARTITION BY RANGE (id);
CREATE TABLE loan_low PARTITION OF loan FOR VALUES FROM (0) TO (3);
CREATE TABLE loan_high PARTITION OF loan FOR VALUES FROM (3) TO (100);
CREATE TABLE place (id int PRIMARY KEY, n int, ref int);
CREATE TABLE room (PRIMARY KEY (id)) INHERITS (place);
CREATE TABLE visit (id int, n int, ref int) PARTITION BY HASH (id);
CREATE TABLE visit_all PARTITION OF visit (PRIMARY KEY (id)) FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE VIEW chosen AS SELECT id, n FROM author;
CREATE VIEW nested AS SELECT c.id, c.n + b.n AS n FROM chosen c JOIN book b USING (id);

CREATE TABLE keyless (id int, n int, ref int);
CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY, n int, ref int);
CREATE TABLE private (id int PRIMARY KEY, n int, ref int);
ALTER TABLE private ENABLE ROW LEVEL SECURITY;
CREATE SCHEMA other;
CREATE TABLE other.fee (id int PRIMARY KEY, n int, ref int);
CREATE MATERIALIZED VIEW totals AS SELECT sum(n) FROM book;
CREATE SEQUENCE ticket;
CREATE FUNCTION fees(int DEFAULT 0) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 + (SELECT coalesce(sum(n), 0) FROM other.fee); END';
CREATE FUNCTION due(book) RETURNS int LANGUAGE sql AS 'SELECT fees()';
CREATE OPERATOR @+@ (rightarg = int, function = fees);
CREATE TYPE amount AS (n int);
CREATE FUNCTION to_amount(int) RETURNS amount LANGUAGE sql AS 'SELECT fees($1)';
CREATE CAST (int AS amount) WITH FUNCTION to_amount;
CREATE DOMAIN price AS amount;
CREATE TYPE other.unused AS ENUM ();
CREATE FUNCTION other.same(other.unused, text) RETURNS bool LANGUAGE sql AS 'SELECT true';
CREATE OPERATOR other.= (leftarg = other.unused, rightarg = text, function = other.same);
CREATE TYPE grade AS ENUM ('a');
CREATE FUNCTION to_grade(bool) RETURNS grade LANGUAGE sql AS $$SELECT 'a'::grade$$;
CREATE CAST (bool AS grade) WITH FUNCTION to_grade AS IMPLICIT;
CREATE FUNCTION same(grade, int) RETURNS bool LANGUAGE sql AS 'SELECT fees() > 0';
CREATE OPERATOR ~~ (leftarg = grade, rightarg = int, function = same);
CREATE EXTENSION pg_trgm;
CREATE EXTENSION citext;
CREATE VIEW some_books AS SELECT id FROM book ORDER BY id LIMIT fees() % 4`

var libraryTables = []string{"author", "book", `"Shelf: à"`, "loan", "ONLY place", "room", "visit", "keyless", "scratch", "other.fee"}

var cachedStatements = []string{
	"SELECT n, state FROM book WHERE id = $1",
	"/* a /* nested */ comment; with now() */ SELECT * FROM author WHERE id = $1; -- random()",
	"SELECT a.n, b.n FROM book b LEFT JOIN author a ON a.id = b.ref WHERE b.id = $1",
	`SELECT (SELECT json_agg(s.n ORDER BY s.id) FROM "Shelf: à" s WHERE s.ref = a.id)::text FROM author a WHERE id = $1`,
	"SELECT id FROM author WHERE id <> $1 AND id NOT IN (SELECT ref FROM book)",
	"WITH RECURSIVE up AS (SELECT $1::int AS id UNION SELECT ref FROM author JOIN up USING (id)) SELECT * FROM up",
	"SELECT * FROM chosen WHERE id = $1",
	"SELECT sum(n) FROM nested",
	"SELECT count(*), sum(n) FROM loan WHERE ref = $1",
	"SELECT n FROM loan_low WHERE id = $1",
	"SELECT sum(n) FROM place",
	"(TABLE visit)",
	`SELECT to_char(date_trunc('day', bought), 'YYYY'), n % 2 AS user, '\', $q$it's$q$, E'x\n', 1=-1 FROM book WHERE id = $1`,
	"VALUES (to_tsvector('english', 'owls')::text)",
}

// refusedStatements have a word of their warning.
var refusedStatements = [][2]string{
	{"SELECT n FROM keyless", "keyless is not followed"},
	{"SELECT n FROM other.fee", "fee is not followed"},
	{"SELECT n FROM scratch", "unlogged"},
	{"SELECT n FROM private", "row security"},
	{"SELECT * FROM totals", "materialized view"},
	{"SELECT last_value FROM ticket", "sequence"},
	{"SELECT count(*) > 0 FROM pg_namespace", "not followed"},
	{"SELECT fees(n) FROM book", "function fees"},
	{"SELECT \"fees\" /**/ ()", "function fees"},
	{"SELECT b.due FROM book b", "function due"},
	{"SELECT (1).fees", "function fees"},
	{"SELECT u.fees FROM unnest(ARRAY[1]) u", "function fees"},
	{"SELECT @+@ 1", "operator @+@"},
	{"SELECT (1::amount).n", "cast to amount"},
	{"SELECT (1::price).n", "cast to amount"},
	{"SELECT true LIKE 1", "operator ~~"},
	{"SELECT * FROM some_books", "function fees"},
	{"SELECT id FROM book WHERE bought < now()", "function now"},
	{"SELECT id FROM book WHERE bought < CURRENT_DATE", "CURRENT_DATE"},
	{"SELECT id FROM book WHERE bought < 'Tomorrow'", "clock"},
	{"SELECT id FROM book WHERE bought < $$now$$", "clock"},
	{"SELECT id FROM book WHERE bought < 'to'\n'day'", "continued"},
	{`SELECT id FROM book WHERE bought < E'\x6eow'`, "escapes"},
	{`SELECT id FROM book WHERE bought < E'\tnow'`, "clock"},
	{"SELECT id FROM book WHERE id = $1 FOR UPDATE", "locks rows"},
	{"WITH d AS (DELETE FROM book WHERE id < 0 RETURNING id) TABLE d", "writes"},
	{"SHOW wal_level", "not a SELECT"},
}

// migrations are made in turn. Each can change a result without a row in the log.
var migrations = []string{
	"CREATE OR REPLACE VIEW chosen AS SELECT id, n FROM loan",
	"ALTER TYPE state RENAME VALUE 'new' TO 'mint'",
	"ALTER TABLE book RENAME n TO swap; ALTER TABLE book RENAME ref TO n; ALTER TABLE book RENAME swap TO ref",
	"ALTER TABLE loan DETACH PARTITION loan_high; CREATE TABLE loan_new PARTITION OF loan FOR VALUES FROM (3) TO (100); INSERT INTO loan VALUES (3, 7, 1), (4, 7, 2)",
	"TRUNCATE visit, loan_low",
	"ALTER TEXT SEARCH CONFIGURATION english ALTER MAPPING FOR asciiword WITH simple",
	"ALTER TABLE author ADD born int DEFAULT 1900",
	"CREATE SCHEMA postgres; CREATE TABLE postgres.visit (id int PRIMARY KEY, n int, ref int); INSERT INTO visit VALUES (1, 1, 1)", // it hides the other one
	"DROP TABLE postgres.visit, loan_high",
	"ALTER TABLE room NO INHERIT place",
}

func randomWrite(rng *rand.Rand) string {
	table, id, n, ref := libraryTables[rng.IntN(len(libraryTables))], rng.IntN(5), rng.IntN(100), rng.IntN(5)
	switch rng.IntN(4) {
	case 0:
		return fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, id)
	case 1:
		return fmt.Sprintf("INSERT INTO %s (id, n, ref) VALUES (%d, %d, %d) ON CONFLICT DO NOTHING", strings.TrimPrefix(table, "ONLY "), id, n, ref)
	}
	return fmt.Sprintf("UPDATE %s SET n = %d + id, ref = %d WHERE id >= %d", table, n, ref, id)
}

func libraryWorld(t *testing.T, kind *database.Kind) (*followed.World, *program) {
	t.Parallel()
	w := followed.New(t, kind, librarySchema)
	for _, table := range libraryTables {
		w.Exec("INSERT INTO " + strings.TrimPrefix(table, "ONLY ") + " (id, n, ref) SELECT i, i, 4 - i FROM generate_series(0, 4) i")
	}
	w.Start()
	return w, newProgram(t, w, w.Open("pgx", w.Server.DSN("postgres")+"&default_query_exec_mode=describe_exec"), client.Options{})
}

// versions has only one server under the race detector. `make newest` runs all tests on the other.
var versions = func() map[string]*database.Kind {
	all := map[string]*database.Kind{"installed": database.Postgres}
	if !process.RaceEnabled {
		all["18"] = database.Postgres18
	}
	return all
}()

// TestSchedule_Q6_Differential compares the cache with the database after each of many writes and migrations.
func TestSchedule_Q6_Differential(t *testing.T) {
	t.Parallel()
	for name, kind := range versions {
		t.Run(name, func(t *testing.T) {
			w, p := libraryWorld(t, kind)
			rng, caches := rand.New(rand.NewPCG(*seed, 0)), make([]*cache.Cache[int, string], len(cachedStatements))
			for i, statement := range cachedStatements {
				caches[i] = p.cacheOf(statement)
			}
			var reads, changes int64
			last := make(map[[2]int]string)
			compare := func(after string) {
				for i, statement := range cachedStatements {
					for id := range 1 + 3*strings.Count(statement, "$1") {
						want, err := textOf(t.Context(), p.pool, statement, argumentsOf(statement, id)...)
						require.NoError(t, err, statement)
						got, err := caches[i].Get(t.Context(), id)
						require.NoError(t, err, statement)
						require.Equal(t, want, got, "%s with %d, after %s", statement, id, after)
						if reads++; last[[2]int{i, id}] != want {
							last[[2]int{i, id}], changes = want, changes+1
						}
					}
				}
			}
			compare("the start")
			reloads := reads * int64(1+len(migrations)) // each of them empties the cache
			require.Empty(t, p.log.String(), "each statement is cached")
			for step, every := 1, *steps/(len(migrations)+1); step <= *steps; step++ {
				change := randomWrite(rng)
				if n := step/every - 1; step%every == 0 && n < len(migrations) {
					change = migrations[n]
				}
				w.Exec(change)
				p.wait()
				compare(change)
			}
			t.Logf("%d reads, %d changed results, %d loads", reads, changes, p.loads.Load())
			require.Less(t, p.loads.Load()-reloads, (reads-reloads)/2, "apart from the start and the migrations, most reads hit")
		})
	}
}

// Q2: A statement reads a relation whose changes the follower does not see. The derivation takes the list of relations from
// PostgreSQL's locks. The result is cached only if each relation is a view, or a published table without row security.
func TestSchedule_Q2_Refusals(t *testing.T) {
	t.Parallel()
	for name, kind := range versions {
		t.Run(name, func(t *testing.T) {
			w, p := libraryWorld(t, kind)
			for i, refused := range refusedStatements {
				want, err := textOf(t.Context(), p.pool, refused[0], argumentsOf(refused[0], 1)...)
				require.NoError(t, err, refused[0])
				require.False(t, p.isCached(p.cacheOf(refused[0]), 1, want), refused[0])
				p.requireWarning(i+1, refused[1])
			}
			out, err := w.Follow("explain", "SELECT n FROM keyless")
			assert.Error(t, err)
			assert.Contains(t, out, "not cached: public.keyless is not followed\ncure: repeat")
			bare, err := w.Ctl("follow", "explain", "SELECT * FROM nested, loan_low", "--postgres", w.Server.DSN("postgres")).CombinedOutput()
			assert.NoError(t, err)
			assert.Regexp(t, `^cached, until the schema or one of these changes:\n(  public.(author|book|loan): any row\n    .*\n){3}$`, string(bare))
		})
	}
}
