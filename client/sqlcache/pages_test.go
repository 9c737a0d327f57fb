package sqlcache_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/pagecache"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/process"
)

// authorPage shows the author of the first book, and lets more add to it.
func authorPage(p *instance, name string, more func(context.Context) error) http.Handler {
	return pagecache.Handler(p.c, name, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, err := textOf(r.Context(), p.DB, authorOfBook, 1)
		assert.NoError(p.t, err)
		if more != nil {
			assert.NoError(p.t, more(r.Context()))
		}
		fmt.Fprint(w, text)
	}), pagecache.Options{})
}

// statusOfPage requires the right page, and returns its header Cache-Status.
func statusOfPage(ctx context.Context, t *testing.T, h http.Handler, want string) string {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
	require.Equal(t, want, w.Body.String())
	return w.Header().Get("Cache-Status")
}

func awaitPageHit(t *testing.T, h http.Handler, want string) {
	t.Helper()
	for began := time.Now(); !strings.HasSuffix(statusOfPage(t.Context(), t, h, want), "hit"); time.Sleep(2 * time.Millisecond) {
		require.Less(t, time.Since(began), time.Minute, "it is never cached")
	}
}

// W10: 1 A query has a copy in the process. 2 A page is made from that copy, and lacks the part. 3 The row changes.
func TestSchedule_W10_QueriesAreThePartsOfAPage(t *testing.T) {
	w := smallWorld(t).Start()
	inner := innerOf(t, "pgx", w.Server.DSN("postgres"))
	reader, writer := newInstance(t, w, inner, time.Minute), newInstance(t, w, inner, time.Minute)
	other := func(ctx context.Context) error {
		_, err := textOf(ctx, reader.DB, "SELECT count(*) FROM book")
		return err
	}
	h := authorPage(reader, "page", other)
	for range 20 {
		reader.awaitHit("Ann", authorOfBook, 1)
	}
	awaitPageHit(t, h, "Ann")
	writer.exec("UPDATE author SET name = 'Eve' WHERE id = 1")
	awaitPageHit(t, h, "Eve")

	for name, uncached := range map[string]func(ctx context.Context) error{
		"clock": func(ctx context.Context) error {
			return reader.QueryRowContext(ctx, "SELECT clock_timestamp() FROM author LIMIT 1").Scan(new(any))
		},
		"fence": func(ctx context.Context) error {
			_, err := sqlfence.Query[int](sqlfence.Postgres(w.Admin, sqlfence.Options{}), "SELECT $1::int", sqlfence.RowTo[int])(ctx, 1)
			return err
		},
		"no connection": func(ctx context.Context) error {
			down := newInstance(t, w, innerOf(t, "pgx", "postgres://nobody@"+process.ReserveAddr(t)), time.Minute)
			assert.Error(t, down.QueryRowContext(ctx, authorOfBook, 1).Err())
			return nil
		},
		"transaction": func(ctx context.Context) error {
			tx, err := reader.BeginTx(ctx, nil)
			if err != nil {
				return err
			}
			return tx.Rollback()
		},
	} {
		h := authorPage(reader, name, uncached)
		for range 4 {
			status := statusOfPage(t.Context(), t, h, "Eve")
			if strings.HasSuffix(status, "detail=first-request") { // also after each pause
				status = statusOfPage(t.Context(), t, h, "Eve")
			}
			require.Contains(t, status, "detail=uncached-part", name)
		}
	}
}

// W11: 1 A writes, and the follower has not got there. 2 A asks for a page that shows the row. 3 Its markers are still the old ones.
func TestSchedule_W11_APageShowsAnUnconfirmedWrite(t *testing.T) {
	w := smallWorld(t)
	p := newInstance(t, w.Start("--bound=1m"), innerOf(t, "pgx", w.Server.DSN("postgres")), 100*time.Millisecond)
	h := authorPage(p, "page", nil)
	awaitPageHit(t, h, "Ann")
	resume := w.PauseFollower()
	w.Exec("UPDATE author SET name = 'Bob' WHERE id = 1")
	require.Contains(t, statusOfPage(sqlcache.Fresh(t.Context()), t, h, "Bob"), "detail=unconfirmed")
	p.exec("UPDATE author SET name = 'Eve' WHERE id = 1")
	require.Contains(t, statusOfPage(t.Context(), t, h, "Eve"), "detail=unconfirmed")
	resume()
	awaitPageHit(t, h, "Eve")
}
