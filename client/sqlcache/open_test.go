package sqlcache_test

import (
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/server/admin/api"
)

type otherDriver struct{}

func (otherDriver) Open(string) (driver.Conn, error) { return nil, errors.ErrUnsupported }

func sendsAtOnce(t *testing.T, db *sql.DB) bool {
	conn, err := track.SQLPool(db)(t.Context())
	require.NoError(t, err)
	defer conn.Release()
	return conn.SendsAtOnce()
}

func TestOpenAndRegister(t *testing.T) {
	w := smallWorld(t).Start()
	c, dsn := w.Client(client.Options{}), w.Server.DSN("postgres")
	for _, name := range drivers {
		opened, err := sqlcache.Open(c, name, dsn, sqlcache.Options{})
		require.NoError(t, err)
		defer opened.Close()
		require.NoError(t, sqlcache.Register(name+dsn, c, name, sqlcache.Options{}))
		require.IsType(t, w.Open(name, dsn).Driver(), opened.Driver())
		registered := w.Open(name+dsn, dsn)
		sql.Register("traced"+name+dsn, struct{ driver.Driver }{w.Open(name+dsn, "").Driver()})
		for i, db := range []*sql.DB{opened, registered, w.Open("traced"+name+dsn, dsn)} {
			require.Equal(t, name == "pgx", sendsAtOnce(t, db))
			p := &instance{db, t, c}
			p.exec(fmt.Sprint("UPDATE author SET name = ", i))
			p.awaitMemory(fmt.Sprint(i), authorOfBook, 1)
		}
		require.ErrorContains(t, sqlcache.Register(name, c, name, sqlcache.Options{}), "already registered")
	}
	sql.Register(dsn, otherDriver{})
	for name, want := range map[string]string{dsn: "does not support the driver", "pgz": "forgotten import"} {
		_, err := sqlcache.Open(c, name, dsn, sqlcache.Options{})
		require.ErrorIs(t, err, client.ErrInvalid)
		require.ErrorContains(t, err, want)
	}
}

func TestOperatorSeesWhyStatementsAreNotCached(t *testing.T) {
	w := smallWorld(t).Start()
	w.Exec("CREATE TABLE later (id int PRIMARY KEY); INSERT INTO book SELECT i, NULL, NULL FROM generate_series(3, 100) i")
	dsn := w.Server.DSN("postgres")
	p := newInstance(t, w, innerOf(t, "pgx", dsn), time.Minute)
	stray := (&instance{t: t, c: w.Client(client.Options{Namespace: "shop:", Logger: slog.New(slog.DiscardHandler)})}).sibling(innerOf(t, "pgx", dsn), sqlcache.Options{})
	ctl := func(args ...string) string {
		out, _ := w.Ctl(args...).CombinedOutput() // doctor fails if it has findings
		return strings.Join(strings.Fields(string(out)), " ")
	}
	long := "SELECT " + strings.Repeat("title || ", 60) + "'' FROM book WHERE title = 'x' || 'y' AND id >= 1"
	const typed = "SELECT name::varchar(9), date '2020-01-01' FROM author WHERE id = -1"
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		tx, err := p.Begin()
		require.NoError(c, err)
		for range 100 {
			_, err = textOf(t.Context(), tx, authorOfBook, 1)
			assert.NoError(c, err)
		}
		require.NoError(c, tx.Commit())
		for range 100 {
			for _, text := range []string{"SELECT id FROM later", "SELECT now() FROM author", long, typed} {
				_, err := textOf(t.Context(), p, text)
				require.NoError(c, err)
			}
			stray.isHit(t.Context(), "Ann", authorOfBook, 1)
		}
		said := ctl("doctor")
		for _, want := range []string{"2 problems", "public.later is not followed", `"shop:" caches nothing`, "inside a transaction", "uses the function now"} {
			require.Contains(c, said, want)
		}
	}, time.Minute, time.Second)

	explain := func(text string) string { return ctl("follow", "explain", text, "--postgres", dsn) }
	require.Contains(t, explain(sqldeps.Classify("SELECT id FROM book WHERE title IN ($1, $2) AND id >= 3 LIMIT 20").Shape), "add public.book to by_index")
	var shown api.Overview
	require.NoError(t, json.Unmarshal([]byte(ctl("top", "-o", "json")), &shown))
	cut := shown.Kinds[slices.IndexFunc(shown.Kinds, func(k api.Kind) bool { return strings.Contains(k.Statement, "…") })]
	require.Contains(t, explain(cut.Statement), "any row of public.book")
	require.Contains(t, explain(cut.Prefix), "any row of public.book")
	require.Contains(t, explain(strings.TrimPrefix(cut.Prefix, "shop/sql:")), "any row of public.book")
	require.Contains(t, explain(sqldeps.Classify(typed).Shape), "nothing to fix")
	require.Contains(t, explain("select date ? from book"), "give the statement's own SQL")
	require.Contains(t, explain("SELECT to_jsonb(title) ? 'a', now() FROM book"), "uses the function now")

	w.Exec("UPDATE book SET author_id = 1; ANALYZE")
	for _, flag := range []string{"title = 'x'", "author_id = $1", "title IN (SELECT name FROM author)"} {
		require.NotContains(t, explain("SELECT id FROM book WHERE "+flag), "by_index")
	}
}
