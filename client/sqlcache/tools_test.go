package sqlcache_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlcache"
)

func TestOperatorSeesWhyValuesReload(t *testing.T) {
	w := smallWorld(t).Start()
	p := newProgram(t, w, w.Admin, client.Options{})
	alwaysCache(p.c, false)
	ctl := func(args ...string) string {
		out, _ := w.Ctl(args...).CombinedOutput() // doctor fails if it has findings
		return string(out)
	}
	authors := p.cacheOf(authorOfBook)
	p.awaitCached(authors, 1, "Ann")
	require.Regexp(t, `reader +hit`, ctl("inspect", "shop/kind1:1"))
	require.Equal(t, `"Ann"`, ctl("get", "shop/kind1:1"))
	w.Exec("UPDATE author SET name = 'Anna' WHERE id = 1")
	p.wait()
	require.Regexp(t, `(?s)reader +miss: a part has changed.*changed: public.author \(shop/sql:public.author:id=1\).*same: public.book`, ctl("inspect", "shop/kind1:1"))

	total := p.cacheOf("SELECT count(*) FROM book")
	p.awaitCached(total, 0, "2")
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		for range 50 {
			w.Exec("UPDATE book SET title = title")
			p.wait()
			_, err := total.Get(t.Context(), 0)
			require.NoError(c, err)
		}
		require.Contains(c, strings.Join(strings.Fields(ctl("doctor")), " "), "shop/kind2 seldom hits, because public.book changes too often")
	}, 2*time.Minute, time.Second)
	top := ctl("top", "--count", "1")
	require.Regexp(t, `public.book +shop/kind2:`, top)
	beforeMemory, _, _ := strings.Cut(top, "MEMORY  SHARE")
	require.NotContains(t, beforeMemory, "shop/sql")
}

func TestStatementsAreCheckedWithATestCache(t *testing.T) {
	w := smallWorld(t)
	c := clienttest.Start(t).Client(client.Options{Strict: true})
	db := sqlcache.Postgres(c, w.Admin, sqlcache.Options{})
	second := cache.New(c, "second", sqlcache.Load(db, func(ctx context.Context, q sqlcache.Conn, statement string) (string, error) {
		if _, err := textOf(ctx, q, authorOfBook, 1); err != nil {
			return "", err
		}
		return textOf(ctx, q, statement)
	}))
	for _, want := range []string{"Owls", "Owlss"} {
		got, err := second.Get(t.Context(), "SELECT title FROM book WHERE id = 1")
		require.NoError(t, err)
		require.Equal(t, want, got)
		w.Exec("UPDATE book SET title = title || 's'")
		require.NoError(t, db.Wait(t.Context()))
	}
	for _, bad := range []string{"SELECT random() FROM book", "SELECT id FROM book FOR UPDATE", "SELECT count(*) FROM pg_class"} {
		_, err := second.Get(t.Context(), bad)
		require.ErrorIs(t, err, client.ErrStrict, bad)
	}
}
