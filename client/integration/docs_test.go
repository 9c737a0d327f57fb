package integration

import (
	"context"
	"database/sql"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	_ "modernc.org/sqlite"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// TestPageShowsTheTestedPrograms checks that each typed cache of docs/client/README.md is a part of
// TestProgramsOfTheDocumentation.
func TestPageShowsTheTestedPrograms(t *testing.T) {
	page, err := os.ReadFile("../../docs/client/README.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Typed caches\n")
	section, _, _ = strings.Cut(section, "\n## ")
	programs := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(section, -1)
	tested, err := os.ReadFile("docs_test.go")
	require.NoError(t, err)
	require.NotEmpty(t, programs)
	for _, program := range programs {
		require.Contains(t, strings.ReplaceAll(string(tested), "\n\t", "\n"), strings.TrimSpace(program[1]))
	}
}

func TestProgramsOfTheDocumentation(t *testing.T) {
	type Product struct{ ID, Cents int64 }
	setPrice := func(ctx context.Context, tx sqlfence.Conn, id, cents int64) error {
		_, err := tx.ExecContext(ctx, "UPDATE product SET cents = $1 WHERE id = $2", cents, id)
		return err
	}
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "shop.db")+"?_pragma=journal_mode(WAL)&_pragma=busy_timeout(5000)")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	_, err = db.Exec(`CREATE TABLE product (id INTEGER PRIMARY KEY, category TEXT, cents INTEGER);
		INSERT INTO product VALUES (7, 'office', 120), (8, 'office', 90), (9, 'garden', 800)`)
	require.NoError(t, err)
	fence := sqlfence.SQLite(db, sqlfence.Options{})
	ctx, c := t.Context(), clienttest.Start(t).Client(client.Options{Fencer: fence, Strict: true})

	products := cache.New(c, "product", sqlfence.Query[int64](fence,
		"SELECT id, cents FROM product WHERE id = $1", sqlfence.RowTo[Product]))
	p, err := products.Get(ctx, 7)
	require.NoError(t, err)
	require.Equal(t, Product{7, 120}, p)

	lists := cache.New(c, "list", sqlfence.QueryList[string](fence,
		"SELECT id, cents FROM product WHERE category = $1 ORDER BY id", sqlfence.RowTo[Product]),
	).Tagged(func(category string, _ []Product) []string { return []string{"category:" + category} })
	list, err := lists.Get(ctx, "office")
	require.NoError(t, err)
	require.Equal(t, []Product{{7, 120}, {8, 90}}, list)
	requirePrice := func(cents int64) {
		t.Helper()
		p, err := products.Get(ctx, 7)
		require.NoError(t, err)
		require.Equal(t, Product{7, cents}, p)
		list, err := lists.Get(ctx, "office")
		require.NoError(t, err)
		require.Equal(t, []Product{p, {8, 90}}, list)
	}

	write := fence.Write(func(ctx context.Context, tx sqlfence.Conn) error { return setPrice(ctx, tx, 7, 130) })
	err = products.Update(ctx, 7, write, products.Tag("category:office"))
	require.NoError(t, err)
	requirePrice(130)

	write = fence.Write(func(ctx context.Context, tx sqlfence.Conn) error { return setPrice(ctx, tx, 7, 140) })
	err = products.Update(ctx, 7, write, lists.Also("office"))
	require.NoError(t, err)
	requirePrice(140)

	type Page struct {
		Category string
		Number   int
	}
	groups := cache.NewGenerations(c, "group")
	pages := cache.New(c, "page", sqlfence.QueryList[Page](fence,
		"SELECT id, cents FROM product WHERE category = $1 ORDER BY cents LIMIT 20 OFFSET 20 * $2", sqlfence.RowTo[Product]),
	).DependsOn(groups, func(p Page) []string { return []string{"category:" + p.Category} })
	requireFirstPage := func(cents int64) {
		t.Helper()
		page, err := pages.Get(ctx, Page{"office", 0})
		require.NoError(t, err)
		require.Equal(t, []Product{{8, 90}, {7, cents}}, page)
	}
	require.NoError(t, products.Update(ctx, 7, fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		return setPrice(ctx, tx, 7, 135)
	})))
	requireFirstPage(135)
	err = products.Update(ctx, 7, write, groups.Also("category:office")) // all pages of that category are loaded again
	require.NoError(t, err)
	requireFirstPage(140)

	products = cache.NewBatch(c, "product", sqlfence.QueryBatch(fence,
		"SELECT id, cents FROM product WHERE id IN ($1)", sqlfence.RowTo[Product], func(p Product) int64 { return p.ID }))
	found, err := products.GetMany(ctx, []int64{7, 8, 9, 10})
	require.NoError(t, err)
	require.Equal(t, map[int64]Product{7: {7, 140}, 8: {8, 90}, 9: {9, 800}}, found)

	deleteTenant := fence.Write(func(ctx context.Context, tx sqlfence.Conn) error {
		_, err := products.Tenant("acme").Get(t.Context(), 7)
		require.NoError(t, err)
		_, err = tx.ExecContext(ctx, "DELETE FROM product")
		return err
	})
	products = products.DependsOn(groups, func(int64) []string { return []string{"all"} })
	err = groups.Tenant("acme").Update(ctx, "all", deleteTenant)
	require.NoError(t, err)
	_, err = products.Tenant("acme").Get(ctx, 7)
	require.ErrorIs(t, err, cache.ErrNotFound)
}
