package sqlcache_test

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/internal/test/process"
)

// level has a String that panics for most numbers, and that pgx does not call for an integer column.
type level int

func (l level) String() string { return []string{"low"}[l] }

func TestEachObstacleIsLoggedOnce(t *testing.T) {
	w := smallWorld(t).Start()
	var log process.Output
	c := w.Client(client.Options{Strict: true, Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
	alwaysCache(c, true)
	pool, err := pgxcache.Wrap(c, openPool(t, w.Server.DSN("postgres"), nil), sqlcache.Options{})
	require.NoError(t, err)
	defer pool.Close()
	repeatUntil := func(isDone func() bool, text string, args ...any) {
		for began, further := time.Now(), 3; further > 0; time.Sleep(time.Millisecond) {
			require.NoError(t, pool.QueryRow(t.Context(), text, args...).Scan(new(string)))
			require.Less(t, time.Since(began), time.Minute, text)
			if isDone() {
				further--
			}
		}
	}

	repeatUntil(func() bool { return c.Stats().Hits > 0 },
		"SELECT name FROM author WHERE id = 1 AND $1::inet IS NOT NULL", netip.MustParseAddr("192.0.2.7"))
	require.Empty(t, log.String())

	for reason, call := range map[string][]any{
		"of type map[string]int":   {"SELECT name FROM author WHERE id = 1 AND $1::jsonb IS NOT NULL", map[string]int{"secret": 1}},
		"has a method that panics": {"SELECT name FROM author WHERE id = $1", level(1)},
		"has a query mode":         {"SELECT name FROM author WHERE id = $1", pgx.QueryExecModeExec, 1},
		"exceeds 512 KiB":          {"SELECT repeat(name, 200000) FROM author WHERE id = $1", 1},
	} {
		repeatUntil(func() bool { return strings.Contains(log.String(), reason) }, call[0].(string), call[1:]...)
		require.Equal(t, 1, strings.Count(log.String(), reason))
	}
	require.NotContains(t, log.String(), "secret")
}

func TestATransactionGoesOnAfterABatchThatWasNeverSent(t *testing.T) {
	w, ctx := smallWorld(t), t.Context()
	p := wrapPool(t, w, openPool(t, w.Start().Server.DSN("postgres"), nil), 100*time.Millisecond)
	p.awaitAuthor("Ann")
	defer w.PauseFollower()()

	tx, err := p.Begin(ctx)
	require.NoError(t, err)
	savepoint, err := tx.Begin(ctx)
	require.NoError(t, err)
	batch := new(pgx.Batch)
	batch.Queue("SELECT $1::int", struct{}{})
	results := savepoint.SendBatch(ctx, batch)
	_, err = results.Exec()
	require.ErrorContains(t, err, "encode")

	require.NoError(t, savepoint.Rollback(ctx))
	_, err = tx.Exec(ctx, "UPDATE author SET name = 'Amy' WHERE id = 1")
	require.NoError(t, err)
	require.NoError(t, tx.Commit(ctx))
	require.ErrorContains(t, results.Close(), "encode")
	require.False(t, p.hitsAuthor(ctx, "Amy"))
}
