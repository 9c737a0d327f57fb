package pgxfence_test

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// batch inserts a row with the token 7 in the shards 1 and 2, calls then before COMMIT, and sends more statements.
func (w *writer) batch(t *testing.T, cluster string, then func() error, more ...string) error {
	in, err := client.NewIntents(client.Intent{Key: "a", Token: 7, Cluster: cluster, Shard: 1}, client.Intent{Key: "b", Token: 7, Cluster: cluster, Shard: 2})
	require.NoError(t, err)
	return w.f.Batch(func(b *pgx.Batch) {
		b.Queue("INSERT INTO things VALUES ($1)", 1).Exec(func(pgconn.CommandTag) error { return then() })
		for _, statement := range more {
			b.Queue(statement)
		}
	})(t.Context(), in)
}

func nothing() error { return nil }

func TestBatchOutcomes(t *testing.T) {
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
		t.Run(mode.String(), func(t *testing.T) {
			withWriter(t, mode, func(w *writer) {
				require.NoError(t, w.batch(t, "c", nothing))
				require.True(t, client.IsRolledBack(w.batch(t, "c", func() error { return errors.New("sold out") })))
				require.True(t, client.IsRolledBack(w.batch(t, "c", nothing, "SELECT 1/0")))
				require.ErrorContains(t, w.batch(t, "c", nothing, "nonsense"), "syntax error")
				require.ErrorIs(t, w.batch(t, "other", nothing), sqlfence.ErrNotInstalled)
				require.True(t, client.IsRolledBack(w.batch(t, "c", nothing, "SELECT pg_terminate_backend(pg_backend_pid())")))
				require.Equal(t, 1, w.count(t, "things"))

				err := w.batch(t, "c", nothing, "COMMIT", "SELECT 1/0")
				require.Error(t, err)
				require.False(t, client.IsRolledBack(err))

				require.NoError(t, w.f.Fence(t.Context(), "c", 2, 8))
				err = w.batch(t, "c", nothing, "COMMIT")
				require.ErrorIs(t, err, client.ErrFenced)
				require.True(t, client.IsRolledBack(err))
				require.Equal(t, 2, w.count(t, "things"), "no statement runs behind a failed check")
			})
		})
	}
}

func TestBatchHoldsTheFenceInTwoRoundTrips(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		other, err := pgx.Connect(t.Context(), w.pool.Config().ConnString())
		require.NoError(t, err)
		defer other.Close(t.Context())
		require.NoError(t, w.batch(t, "c", func() error {
			_, err := other.Exec(t.Context(), "SELECT FROM leasecache_fence WHERE shard = 2 FOR UPDATE NOWAIT")
			require.ErrorContains(t, err, "could not obtain lock")
			return nil
		}))
		before := w.writes.Load()
		require.NoError(t, w.batch(t, "c", nothing))
		require.EqualValues(t, 2, w.writes.Load()-before)
	})
}
