package pgxfence_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

// writer is an installed fence with one connection.
type writer struct {
	f      *pgxfence.Fence
	pool   *pgxpool.Pool
	writes atomic.Int64 // to the connection
}

type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func withWriter(t *testing.T, mode pgx.QueryExecMode, test func(w *writer)) {
	if !database.Postgres.Wanted(t) {
		return
	}
	t.Parallel()
	dsn, _ := database.Postgres.DSN(t)
	config, err := pgxpool.ParseConfig(dsn)
	require.NoError(t, err)
	w := new(writer)
	config.MaxConns, config.ConnConfig.DefaultQueryExecMode = 1, mode
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, addr)
		return countedConn{nc, &w.writes}, err
	}
	w.pool, err = pgxpool.NewWithConfig(t.Context(), pgxcache.Watch(config)) // its tracer must not cost a round trip
	require.NoError(t, err)
	t.Cleanup(w.pool.Close)
	w.f = pgxfence.New(w.pool, sqlfence.Options{})
	require.NoError(t, w.f.Install(t.Context(), "c", 16))
	_, err = w.pool.Exec(t.Context(), "CREATE TABLE things (n integer)")
	require.NoError(t, err)
	test(w)
}

// write runs fn with the token 7 in the first shards.
func (w *writer) write(t *testing.T, shards uint32, fn func(pgx.Tx) error) error {
	var list []client.Intent
	for shard := range shards {
		list = append(list, client.Intent{Key: fmt.Sprint(shard), Token: 7, Cluster: "c", Shard: shard})
	}
	in, err := client.NewIntents(list...)
	require.NoError(t, err)
	return w.f.InTx(t.Context(), in, fn)
}

func (w *writer) count(t *testing.T, table string) (n int) {
	require.NoError(t, w.pool.QueryRow(t.Context(), "SELECT count(*) FROM "+table, pgx.QueryExecModeExec).Scan(&n))
	return n
}

func insert(tx pgx.Tx) error {
	_, err := tx.Exec(context.Background(), "INSERT INTO things VALUES (1)")
	return err
}

func TestCheckAddsNoRoundTrip(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		require.NoError(t, w.write(t, 2, insert))
		for _, shards := range []uint32{1, 8} {
			w.writes.Store(0)
			require.NoError(t, w.write(t, shards, insert))
			require.EqualValues(t, 3, w.writes.Load(), "BEGIN, INSERT, COMMIT")
		}
		require.NoError(t, w.f.Fence(t.Context(), "c", 5, 8))
		var fenced *client.FencedError
		require.ErrorAs(t, w.write(t, 8, insert), &fenced)
		require.Equal(t, client.FencedError{Shard: 5, Token: 7, Row: 8}, *fenced)
		require.Equal(t, 3, w.count(t, "things"))
	})
}

// TestPreparedCheckTakesLocksOfOtherClients: the keys of the advisory locks are the same for all clients.
func TestPreparedCheckTakesLocksOfOtherClients(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		for _, shards := range []uint32{1, 8, 9, 1} { // 9 are not prepared; in the end the server has a generic plan
			var locks uint32
			require.NoError(t, w.write(t, shards, func(tx pgx.Tx) error {
				return tx.QueryRow(t.Context(), `SELECT count(*) FROM pg_locks, generate_series(0, $1 - 1) AS s
					WHERE pid = pg_backend_pid() AND locktype = 'advisory' AND mode = 'ShareLock'
					AND classid::bigint << 32 | objid::bigint = hashtextextended('leasecache_fence c ' || s, 0)`, shards).Scan(&locks)
			}))
			require.Equal(t, shards, locks)
		}
	})
}

func TestCheckFollowsModeOfPool(t *testing.T) {
	withWriter(t, pgx.QueryExecModeExec, func(w *writer) {
		require.NoError(t, w.write(t, 1, insert))
		require.Zero(t, w.count(t, "pg_prepared_statements"))
	})
}

func TestCheckSurvivesLostStatements(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		require.NoError(t, w.write(t, 1, insert))
		_, err := w.pool.Exec(t.Context(), "DISCARD ALL")
		require.NoError(t, err)
		require.NoError(t, w.write(t, 1, insert))
		require.NoError(t, w.write(t, 1, insert))
		require.Equal(t, 3, w.count(t, "things"))
		require.Zero(t, w.count(t, "pg_prepared_statements"))
	})
}

// TestKeptTransactionIsClosed: what a write has kept sends nothing into the next transaction of its connection.
func TestKeptTransactionIsClosed(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		var whole, savepoint, failed pgx.Tx
		var objects pgx.LargeObjects
		closed := func(use func() error) {
			require.NoError(t, w.write(t, 1, func(pgx.Tx) error {
				require.ErrorIs(t, use(), pgx.ErrTxClosed)
				return nil
			}))
		}
		require.NoError(t, w.write(t, 1, func(tx pgx.Tx) error { whole = tx; return nil }))
		closed(func() error { return insert(whole) })
		closed(func() error { return whole.Commit(t.Context()) })
		closed(func() error { return whole.Rollback(t.Context()) })
		require.NoError(t, w.write(t, 1, func(tx pgx.Tx) (err error) { savepoint, err = tx.Begin(t.Context()); return err }))
		closed(func() error { return insert(savepoint) })
		require.NoError(t, w.write(t, 1, func(tx pgx.Tx) error { objects = tx.LargeObjects(); return nil }))
		closed(func() error { return objects.Unlink(t.Context(), 1) })
		require.Error(t, w.write(t, 1, func(tx pgx.Tx) error { failed = tx; return pgx.ErrNoRows }))
		closed(func() error { return failed.Commit(t.Context()) })
		closed(func() error { return insert(failed) })
	})
}

func TestOutcomeOfBatch(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		send := func(rows int, then ...string) error {
			var batch pgx.Batch
			for n := range rows {
				batch.Queue("INSERT INTO things VALUES ($1) RETURNING n", n)
			}
			for _, q := range then {
				batch.Queue(q)
			}
			return w.write(t, 1, func(tx pgx.Tx) error { return tx.SendBatch(t.Context(), &batch).Close() })
		}
		require.True(t, client.IsRolledBack(send(1, "no statement")))
		require.True(t, client.IsRolledBack(send(1, "SELECT 1/0")))
		require.Zero(t, w.count(t, "things"))

		err := send(1, "COMMIT", "SELECT 1/0")
		require.Equal(t, 1, w.count(t, "things"))
		require.ErrorContains(t, err, "division by zero")
		require.False(t, client.IsRolledBack(err), "the caller would repeat the write")

		require.NoError(t, send(10_100))
		require.Equal(t, 10_101, w.count(t, "things"))
	})
}
