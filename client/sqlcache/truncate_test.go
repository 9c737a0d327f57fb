package sqlcache_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/cache"
)

// comparison reads all cachedStatements, and compares them with the database.
type comparison struct {
	*program
	caches map[string]*cache.Cache[int, string]
}

// loaded returns the statements that had a miss.
func (c *comparison) loaded(after string) (statements []string) {
	c.t.Helper()
	c.wait()
	for _, statement := range cachedStatements {
		if c.caches[statement] == nil {
			c.caches[statement] = c.cacheOf(statement)
		}
		before := c.loads.Load()
		for id := range 4 {
			want, err := textOf(c.t.Context(), c.pool, statement, argumentsOf(statement, id)...)
			require.NoError(c.t, err)
			require.True(c.t, c.isCached(c.caches[statement], id, want), "%s after %s", statement, after)
		}
		if c.loads.Load() > before {
			statements = append(statements, statement)
		}
	}
	return statements
}

// Q35: 1 A change of the catalog keeps the announcement. 2 It has changed a result that has none of the flushed markers.
func TestSchedule_Q35_TruncateKeepsOtherTables(t *testing.T) {
	t.Parallel()
	for name, kind := range versions {
		t.Run(name, func(t *testing.T) {
			w, p := libraryWorld(t, kind)
			c := comparison{p, make(map[string]*cache.Cache[int, string])}
			c.loaded("the start")
			for _, step := range [][2]string{ // with the names in the statements that may miss
				{"TRUNCATE loan_low", "loan"},
				{"TRUNCATE loan; INSERT INTO loan VALUES (1, 5, 1)", "loan"},
				{"TRUNCATE visit", "visit"},
				{"TRUNCATE ONLY place", "place"},
				{"TRUNCATE place", "place"},
				{"VACUUM FULL book", "book|nested"},
				{`ALTER TABLE "Shelf: à" ADD FOREIGN KEY (ref) REFERENCES author`, "author|chosen|nested"},
				{"TRUNCATE author CASCADE; INSERT INTO author VALUES (1, 8, 1)", "author|chosen|nested"},
				{"TRUNCATE visit; ALTER TABLE loan ALTER n TYPE int USING n + 1", "."},
				{"TRUNCATE visit; CREATE OR REPLACE VIEW chosen AS SELECT id, n FROM loan", "."},
				{"UPDATE loan SET n = 6", "loan|chosen|nested"},
			} {
				w.Exec(step[0])
				for _, statement := range c.loaded(step[0]) {
					require.Regexp(t, step[1], statement, step[0])
				}
			}
			for _, change := range []string{
				"GRANT SELECT ON place TO PUBLIC",
				"ALTER TABLE room RENAME TO hall",
				"ALTER TABLE visit ENABLE ROW LEVEL SECURITY; ALTER TABLE visit DISABLE ROW LEVEL SECURITY", // it has no markers
				"ALTER TABLE other.fee INHERIT author; ALTER TABLE other.fee NO INHERIT author",             // guards must now look for children
				"CREATE RULE locks AS ON DELETE TO book DO ALSO SELECT pg_advisory_xact_lock(1)",
			} {
				w.Exec("TRUNCATE place; " + change)
				require.Equal(t, cachedStatements, c.loaded(change), change)
			}
		})
	}
}

// Q36: 1 W writes a table. 2 The table is published. 3 R fills the old row. 4 W commits, and the stream lacks its change.
func TestSchedule_Q36_InstallAddsATable(t *testing.T) {
	t.Parallel()
	for name, kind := range versions {
		t.Run(name, func(t *testing.T) {
			w, p := libraryWorld(t, kind)
			c := comparison{p, make(map[string]*cache.Cache[int, string])}
			w.Exec("CREATE TABLE quiet (id int PRIMARY KEY); CREATE TABLE other.medal (id int PRIMARY KEY, n int); INSERT INTO other.medal VALUES (1, 0)")
			c.loaded("the start")
			out, err := w.Follow("install")
			require.NoError(t, err, out)
			require.Empty(t, c.loaded("install"))
			require.False(t, p.spares(w, "INSERT INTO quiet VALUES (1)", "SELECT id FROM quiet WHERE id = $1", 1))
			require.Empty(t, c.loaded("a write"))

			const medal = "SELECT n FROM medal WHERE id = $1"
			w.Exec("ALTER TABLE other.medal SET SCHEMA public")
			open, err := w.Admin.Begin()
			require.NoError(t, err)
			defer open.Rollback()
			_, err = open.Exec("UPDATE medal SET n = 1")
			require.NoError(t, err)
			out, err = w.Follow("install")
			require.NoError(t, err, out)
			time.Sleep(time.Second)
			require.False(t, p.isCached(p.cacheOf(medal+" AND true"), 1, "0"))
			require.NoError(t, open.Commit())
			for range 2 {
				require.False(t, p.spares(w, "UPDATE medal SET n = n + 1", medal, 1))
			}
		})
	}
}

func TestConnectorKeepsHittingThroughAnInstall(t *testing.T) {
	w := smallWorld(t).Start()
	w.Exec("CREATE TABLE medal (id int PRIMARY KEY); INSERT INTO medal VALUES (1)")
	p := newInstance(t, w, innerOf(t, "pgx", w.Server.DSN("postgres")), time.Minute)
	const medal = "SELECT id FROM medal"
	p.awaitHit("Ann", authorOfBook, 1)
	for range 20 {
		require.False(t, p.isHit(t.Context(), "1", medal))
		time.Sleep(10 * time.Millisecond)
	}
	out, err := w.Follow("install")
	require.NoError(t, err, out)
	p.awaitHit("1", medal)
	require.True(t, p.isHit(t.Context(), "Ann", authorOfBook, 1))
}
