package pgxfence_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

const insertRow = "INSERT INTO things VALUES (1)"

// exec sends a statement with the token 7 in the shards 1 and 2.
func (w *writer) exec(ctx context.Context, cluster, statement string, args ...any) error {
	in, err := client.NewIntents(client.Intent{Key: "a", Token: 7, Cluster: cluster, Shard: 1}, client.Intent{Key: "b", Token: 7, Cluster: cluster, Shard: 2})
	if err != nil {
		return err
	}
	return w.f.Exec(statement, args...)(ctx, in)
}

func (w *writer) plain(t *testing.T, statement string) {
	_, err := w.pool.Exec(t.Context(), statement)
	require.NoError(t, err)
}

func TestExecOutcomes(t *testing.T) {
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
		t.Run(mode.String(), func(t *testing.T) {
			withWriter(t, mode, func(w *writer) {
				rolledBack := func(cluster, statement, text string) error {
					err := w.exec(t.Context(), cluster, statement)
					require.ErrorContains(t, err, text)
					require.True(t, client.IsRolledBack(err), "%v", err)
					return err
				}
				w.plain(t, "ALTER TABLE things ADD UNIQUE (n) DEFERRABLE INITIALLY DEFERRED")
				require.NoError(t, w.exec(t.Context(), "c", "INSERT INTO things VALUES ($1)", 1))
				opened := w.pool.Stat().NewConnsCount()
				_ = rolledBack("c", insertRow, "duplicate key") // at COMMIT
				_ = rolledBack("c", "UPDATE things SET n = 1 / (n - 1)", "division by zero")
				_ = rolledBack("c", "nonsense", "syntax error")
				_ = rolledBack("c", "DO $$BEGIN DELETE FROM things; COMMIT; END$$", "invalid transaction termination")
				require.True(t, client.IsConflict(rolledBack("c", "DO $$BEGIN RAISE deadlock_detected; END$$", "40P01")))
				require.ErrorIs(t, rolledBack("other", "DELETE FROM things", "no row"), sqlfence.ErrNotInstalled)

				w.plain(t, "DEALLOCATE ALL") // as behind a pool
				require.NoError(t, w.exec(t.Context(), "c", "INSERT INTO things VALUES ($1)", 2))

				require.NoError(t, w.f.Fence(t.Context(), "c", 2, 8))
				require.ErrorIs(t, rolledBack("c", "DELETE FROM things", "fence"), client.ErrFenced)
				require.Equal(t, 2, w.count(t, "things"))
				require.Equal(t, opened, w.pool.Stat().NewConnsCount(), "a connection was left in its transaction")
			})
		})
	}
}

func TestExecTakesOneRoundTrip(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		require.NoError(t, w.exec(t.Context(), "c", insertRow))
		before := w.writes.Load()
		require.NoError(t, w.exec(t.Context(), "c", insertRow))
		require.EqualValues(t, 1, w.writes.Load()-before)

		require.NoError(t, w.f.Fence(t.Context(), "c", 2, 8))
		require.ErrorIs(t, w.exec(t.Context(), "c", insertRow), client.ErrFenced)
		require.Equal(t, 2, w.count(t, "things"))
	})
}

// 1 The statement waits for a lock, with COMMIT behind it. 2 The context ends. 3 The server may still commit, so the writer must
// not report a rollback, and the fence must wait.
func TestInterruptedExecIsAnUnknownOutcome(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		other, err := pgx.Connect(t.Context(), w.pool.Config().ConnString())
		require.NoError(t, err)
		defer other.Close(t.Context())
		_, err = other.Exec(t.Context(), "SELECT pg_advisory_lock(1)")
		require.NoError(t, err)

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		result := make(chan error, 1)
		go func() { result <- w.exec(ctx, "c", "INSERT INTO things SELECT 1 FROM pg_advisory_xact_lock(1)") }()
		require.Eventually(t, func() (waits bool) {
			const question = "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid)))"
			return other.QueryRow(t.Context(), question).Scan(&waits) == nil && waits
		}, time.Minute, 10*time.Millisecond)
		_, err = other.Exec(t.Context(), "SELECT FROM leasecache_fence WHERE shard = 2 FOR UPDATE NOWAIT")
		require.ErrorContains(t, err, "could not obtain lock")
		cancel()
		err = <-result
		require.ErrorIs(t, err, context.Canceled)
		require.False(t, client.IsRolledBack(err))

		err = w.exec(t.Context(), "c", "SELECT pg_terminate_backend(pg_backend_pid())")
		require.Error(t, err)
		require.False(t, client.IsRolledBack(err))
	})
}
