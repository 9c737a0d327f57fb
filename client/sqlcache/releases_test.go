package sqlcache_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

// Q43: 1 A program fills a key. 2 Its next release changes the loader's statements, and keeps the type. 3 That gets a hit.
//
// The test changes the build of the whole process, so it does not run in parallel.
func TestSchedule_Q43_NoHitsFromOtherStatements(t *testing.T) {
	w := followed.New(t, database.Postgres, smallSchema).Start()
	defer func(own func() string) { deps.Build = own }(deps.Build)
	const title, lowerTitle = "SELECT title FROM book WHERE id = $1", "SELECT lower(title) FROM book WHERE id = $1"
	// start returns an instance whose loader runs statements until one has no row, and returns the last result.
	start := func(build string, statements ...string) (*program, *cache.Cache[int, string]) {
		deps.Build = func() string { return build }
		p := newProgram(t, w, w.Admin, client.Options{})
		return p, cache.New(p.c, "book", sqlcache.Load(p.db, func(ctx context.Context, q sqlcache.Conn, id int) (text string, err error) {
			p.loads.Add(1)
			for _, statement := range statements {
				if text, err = textOf(ctx, q, statement, id); text == "" {
					break
				}
			}
			return text, err
		}))
	}
	fill := func() {
		p, books := start("first", title)
		p.awaitCached(books, 1, "Owls")
		p.awaitCached(books, 2, "Bees")
	}

	for _, build := range []string{"first", "same statements"} {
		fill()
		p, books := start(build, title)
		p.awaitCached(books, 1, "Owls") // a new instance loads one value of a kind
		loads := p.loads.Load()
		p.awaitCached(books, 2, "Bees")
		require.Equal(t, loads, p.loads.Load(), build)
	}
	for _, statements := range [][]string{{lowerTitle}, {title, lowerTitle}} {
		fill()
		p, books := start("second", statements...)
		p.awaitCached(books, 2+len(statements), "")
		p.awaitCached(books, 1, "owls")
		p.awaitCached(books, 2, "bees")
	}
}

// This test does not run in parallel either.
func TestANewBuildWithTheSameStatementsLoadsOneValue(t *testing.T) {
	w := followed.New(t, database.Postgres, smallSchema+"; INSERT INTO book SELECT generate_series(3, 20), 1, 'Owls'").Start()
	defer func(own func() string) { deps.Build = own }(deps.Build)
	ids := []int{3, 4, 5, 6, 7, 8, 9}
	for i, build := range []string{"first", "second", "second"} {
		deps.Build = func() string { return build }
		p := newProgram(t, w, w.Admin, client.Options{})
		titles := p.cacheOf("SELECT title FROM book WHERE id = $1")
		if i == 0 {
			for _, id := range ids {
				p.awaitCached(titles, id, "Owls")
			}
			continue
		}
		for range 3 {
			found, err := titles.GetMany(t.Context(), ids)
			require.NoError(t, err)
			require.Len(t, found, len(ids))
		}
		require.Less(t, p.loads.Load(), int64(4), "its first load may be too early to be cached")
		require.Zero(t, p.c.Stats().Kinds["kind1"].SideHits)
	}
}
