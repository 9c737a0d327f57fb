package pgxfence_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/database"
)

// ways returns the write functions for one statement.
func (w *writer) ways(statement string, args ...any) map[string]client.WriteFunc {
	return map[string]client.WriteFunc{
		"Exec":  w.f.Exec(statement, args...),
		"Batch": w.f.Batch(func(b *pgx.Batch) { b.Queue(statement, args...) }),
		"Write": w.f.Write(func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, statement, args...)
			return err
		}),
	}
}

func oneIntent(t *testing.T) client.Intents {
	in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: "c", Shard: 1})
	require.NoError(t, err)
	return in
}

func TestSchedule_U3_FatalErrorOfCommit(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		var version int
		require.NoError(t, w.pool.QueryRow(t.Context(), "SELECT current_setting('server_version_num')::integer").Scan(&version))
		for _, fatal := range database.FatalCommits {
			if version < fatal.Since {
				t.Logf("this PostgreSQL has no %s", fatal.Name)
				continue
			}
			for _, statement := range fatal.Setup {
				w.plain(t, statement)
			}
			ways := w.ways(fatal.Write)
			ways["the function's own Commit"] = w.f.Write(func(ctx context.Context, tx pgx.Tx) error {
				_, err := tx.Exec(ctx, fatal.Write)
				require.NoError(t, err)
				return tx.Commit(ctx)
			})
			for name, write := range ways {
				in := oneIntent(t)
				err := write(t.Context(), in)
				require.Error(t, err, "%s, %s", fatal.Name, name)
				require.False(t, client.IsRolledBack(err), "%s, %s: %v", fatal.Name, name, err)
				require.True(t, in.OutcomeUnknown(), "%s, %s", fatal.Name, name)
			}
		}
	})
}

func TestSchedule_U3_SecondTransactionFails(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		require.NoError(t, w.f.Retire(t.Context(), "c"))
		c := newCache(t, w.f)
		load := w.f.Loader(func(ctx context.Context, tx pgx.Tx, _ string) (v client.Value, err error) {
			err = tx.QueryRow(ctx, "SELECT repeat('x', count(*)::integer) FROM things").Scan(&v.Data)
			return v, err
		})
		rows := 0
		for name, first := range w.ways(insertRow) {
			for _, second := range []string{"SELECT 1/0", "DO $$BEGIN RAISE deadlock_detected; END$$"} {
				v, err := c.Get(t.Context(), "k", load)
				require.NoError(t, err)
				require.True(t, v.Cached)
				err = c.Update(t.Context(), []string{"k"}, func(ctx context.Context, in client.Intents) error {
					require.NoError(t, first(ctx, in))
					return w.f.Exec(second)(ctx, in)
				}, client.RestoreAssumingAtomicWrite())
				require.ErrorAs(t, err, new(*client.OutcomeUnknownError), name)
				require.False(t, client.IsRolledBack(err), name)
				rows++
				v, err = c.Get(t.Context(), "k", load)
				require.NoError(t, err)
				require.Len(t, v.Data, rows, "%s, then %s", name, second)
			}
		}
	})
}

// TestBadArgumentIsARollback: bad input of an end user must not put a key in doubt.
func TestBadArgumentIsARollback(t *testing.T) {
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec} {
		t.Run(mode.String(), func(t *testing.T) {
			withWriter(t, mode, func(w *writer) {
				const statement = "INSERT INTO things VALUES ($1)"
				for _, args := range [][]any{{int64(math.MaxInt64)}, {struct{}{}}, {"seven"}, {}, {1, 2}, {pgx.StrictNamedArgs{"unused": 1}}} {
					for name, write := range w.ways(statement, args...) {
						in := oneIntent(t)
						err := write(t.Context(), in)
						require.True(t, client.IsRolledBack(err), "%s with %v: %v", name, args, err)
						require.False(t, in.OutcomeUnknown())
					}
				}
				require.NoError(t, w.f.Fence(t.Context(), "c", 1, 7), "no transaction is left open")
				require.NoError(t, w.f.Exec(statement, 1)(t.Context(), oneIntent(t)))
				require.Equal(t, 1, w.count(t, "things"))
			})
		})
	}
}

// TestTooManyArgumentsAreARollback: the protocol allows 65,535 arguments, and a list of an end user can be longer.
func TestTooManyArgumentsAreARollback(t *testing.T) {
	args, places := make([]any, math.MaxUint16+1), make([]string, math.MaxUint16+1)
	for i := range args {
		args[i], places[i] = i, fmt.Sprintf("$%d::integer", i+1)
	}
	statement := "INSERT INTO things SELECT unnest(ARRAY[" + strings.Join(places, ", ") + "])"
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		for name, write := range w.ways(statement, args...) {
			in := oneIntent(t)
			err := write(t.Context(), in)
			require.True(t, client.IsRolledBack(err), "%s: %v", name, err)
			require.False(t, in.OutcomeUnknown())
		}
		require.NoError(t, w.f.Fence(t.Context(), "c", 1, 7), "no transaction is left open")
		require.Zero(t, w.count(t, "things"))
	})
}
