package sqlcache_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
)

// The plan begins with the folders, but only the letters have a lookup.
func TestSchedule_Q10_JoinOrder(t *testing.T) {
	w := smallWorld(t)
	w.Exec(`CREATE TABLE folder (id int PRIMARY KEY, n int); CREATE TABLE letter (id int PRIMARY KEY, member int, folder int); CREATE INDEX ON letter (member, folder);
		INSERT INTO folder SELECT i, i FROM generate_series(0, 5) i; INSERT INTO letter SELECT i, i % 3, i % 4 FROM generate_series(0, 5) i`)
	w.Map("tables = ['*']\nby_index = ['*']")
	p := newProgram(t, w.Start("--bound=1m"), w.Open("pgx", w.Server.DSN("postgres")), client.Options{}) // the INSERT may take long to follow
	w.Exec("INSERT INTO letter SELECT i, 3 + i % 2, i FROM generate_series(6, 5000) i; ANALYZE")
	const own = " l.folder = f.id AND l.member = $1"
	caches := make(map[string]*cache.Cache[int, string])
	for from, narrow := range map[string]bool{
		"folder f JOIN letter l ON" + own:                                              true,
		"folder f WHERE EXISTS (SELECT FROM letter l WHERE" + own + ")":                true,
		"folder f LEFT JOIN author a ON a.id = f.n JOIN letter l ON" + own:             true,
		"folder f LEFT JOIN letter l ON" + own:                                         false,
		"folder f LEFT JOIN (letter l JOIN author a ON a.id = l.member) ON" + own:      false,
		"folder f WHERE NOT EXISTS (SELECT FROM letter l WHERE" + own + ")":            false,
		"folder f WHERE n = 1 OR EXISTS (SELECT FROM letter l WHERE" + own + ")":       false,
		"folder f, LATERAL (SELECT count(*) FROM letter l WHERE" + own + ") c":         false,
		"(SELECT * FROM folder ORDER BY n, id LIMIT 3) f JOIN letter l ON" + own:       false,
		"(SELECT id, rank() OVER (ORDER BY n) n FROM folder) f JOIN letter l ON" + own: false,
	} {
		text := "SELECT count(*) || ' ' || coalesce(sum(f.n), 0) FROM " + from
		_, dependsOn := dependencies(t, w, text)
		require.Equal(t, narrow, strings.Contains(dependsOn, "folder(id)"), "%s: %s", text, dependsOn)
		caches[text] = p.cacheOf(text)
	}
	rng := rand.New(rand.NewPCG(*seed, 0))
	for range *steps {
		write := fmt.Sprintf([]string{
			"INSERT INTO folder VALUES (%d, %d) ON CONFLICT (id) DO UPDATE SET n = excluded.n", "DELETE FROM folder WHERE id = %d AND n < %d",
			"UPDATE letter SET folder = %d WHERE id = %d", "UPDATE letter SET member = %d / 2 WHERE id = %d",
		}[rng.IntN(4)], rng.IntN(6), rng.IntN(6))
		w.Exec(write)
		p.wait()
		for text, cached := range caches {
			want, err := textOf(t.Context(), w.Admin, text, 1)
			require.NoError(t, err)
			require.True(t, p.isCached(cached, 1, want), "%s after %s", text, write)
		}
	}
}
