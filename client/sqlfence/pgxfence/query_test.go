package pgxfence_test

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
)

func TestRoundTripsOfLoaders(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		for trips, load := range map[int]func(context.Context, int) (int, error){
			1: pgxfence.Query[int](w.f, "SELECT $1::int", pgx.RowTo[int]),
			4: pgxfence.Load(w.f, func(ctx context.Context, tx pgx.Tx, id int) (n int, err error) {
				err = tx.QueryRow(ctx, "SELECT $1::int", id).Scan(&n)
				return n, err
			}),
		} {
			for id := range 3 { // the first loads of a session look at the catalogue
				w.writes.Store(0)
				n, err := load(t.Context(), id)
				require.NoError(t, err)
				require.Equal(t, id, n)
			}
			require.EqualValues(t, trips, w.writes.Load())
		}
	})
}

func TestQueryInEachMode(t *testing.T) {
	type span struct{ From, To int }
	for mode := pgx.QueryExecModeCacheStatement; mode <= pgx.QueryExecModeSimpleProtocol; mode++ {
		t.Run(mode.String(), func(t *testing.T) {
			withWriter(t, mode, func(w *writer) {
				const series = "SELECT generate_series($1::int, $2::int)"
				list, err := pgxfence.QueryList[span](w.f, series, pgx.RowTo[int])(t.Context(), span{2, 4})
				require.NoError(t, err)
				require.Equal(t, []int{2, 3, 4}, list)
				_, err = pgxfence.Query[span](w.f, series, pgx.RowTo[int])(t.Context(), span{4, 2})
				require.ErrorIs(t, err, sql.ErrNoRows)
				batch := pgxfence.QueryBatch(w.f, "SELECT -unnest($1::int[])", pgx.RowTo[int], func(n int) int { return -n })
				found, err := batch(t.Context(), []int{1, 2})
				require.NoError(t, err)
				require.Equal(t, map[int]int{1: -1, 2: -2}, found)
				_, err = pgxfence.Query[int](w.f, "INSERT INTO things VALUES ($1) RETURNING n", pgx.RowTo[int])(t.Context(), 1)
				require.ErrorContains(t, err, "read-only")

				_, err = pgxfence.Query[string](w.f, "SELECT set_config('search_path', $1, false)", pgx.RowTo[string])(t.Context(), "none")
				require.NoError(t, err)
				require.Zero(t, w.count(t, "things"), "a setting does not outlast its load")
			})
		})
	}
}

func TestQueuedLoadsShareTripsButNoErrors(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		load := pgxfence.Query[int](w.f, "SELECT 100000 / $1", pgx.RowTo[int])
		crowd := func(first int) (trips int64) {
			w.writes.Store(0)
			var all sync.WaitGroup
			for id := first; id < first+100; id++ {
				all.Go(func() {
					n, err := load(t.Context(), id)
					if id == 0 {
						assert.ErrorContains(t, err, "division by zero")
					} else if assert.NoError(t, err) {
						assert.Equal(t, 100000/id, n)
					}
				})
			}
			all.Wait()
			return w.writes.Load()
		}
		require.Eventually(t, func() bool { return crowd(1) < 25 }, time.Minute, time.Millisecond)
		crowd(-50)
	})
}

// A22: 1 An editor's load sets a local variable. 2 A guest's load follows in the same transaction. 3 Row security shows it a draft.
func TestSchedule_A22_EachLoadOfATripHasItsOwnTransaction(t *testing.T) {
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		load := pgxfence.Query[int](w.f, `SELECT concat(current_setting('app.editor', true), set_config('app.editor', $1::int::text, true),
			current_setting('transaction_read_only'), ', ', current_setting('transaction_isolation'))`, pgx.RowTo[string])
		require.Eventually(t, func() bool {
			w.writes.Store(0)
			var all sync.WaitGroup
			for id := range 100 {
				all.Go(func() {
					got, err := load(t.Context(), id)
					assert.NoError(t, err)
					assert.Equal(t, fmt.Sprint(id, "on, read committed"), got)
				})
			}
			all.Wait()
			return w.writes.Load() < 25
		}, time.Minute, time.Millisecond)
	})
}

// A23: 1 A migration locks table a. 2 A trip reads or prepares b, and waits for a. 3 The migration waits for b, and is aborted.
func TestSchedule_A23_AMixedTripHoldsNoLockWhileItWaits(t *testing.T) {
	for mode := pgx.QueryExecModeCacheStatement; mode <= pgx.QueryExecModeSimpleProtocol; mode++ {
		t.Run(mode.String(), func(t *testing.T) { migrateBesideAMixedTrip(t, mode) })
	}
}

func migrateBesideAMixedTrip(t *testing.T, mode pgx.QueryExecMode) {
	withWriter(t, mode, func(w *writer) {
		ctx := t.Context()
		_, err := w.pool.Exec(ctx, "CREATE TABLE a AS SELECT 1 AS n; CREATE TABLE b AS SELECT 2 AS n", pgx.QueryExecModeSimpleProtocol)
		require.NoError(t, err)
		config := w.pool.Config()
		config.MaxConns = 1
		pool, err := pgxpool.NewWithConfig(ctx, config)
		require.NoError(t, err)
		defer pool.Close()
		fence := pgxfence.New(pool, sqlfence.Options{})
		fromA := pgxfence.Query[struct{}](fence, "SELECT n FROM a", pgx.RowTo[int])
		fromB := pgxfence.Query[struct{}](fence, "SELECT n FROM b", pgx.RowTo[int])
		var loads sync.WaitGroup
		load := func(from func(context.Context, struct{}) (int, error), want int) {
			loads.Go(func() {
				n, err := from(ctx, struct{}{})
				assert.NoError(t, err)
				assert.Equal(t, want, n)
			})
		}
		for _, isNew := range []bool{false, true} {
			for range 3 { // they count as quick afterwards
				load(fromA, 1)
				load(fromB, 2)
				loads.Wait()
			}
			if isNew {
				pool.Reset()
			}
			migration, err := w.pool.Begin(ctx)
			require.NoError(t, err)
			_, err = migration.Exec(ctx, "LOCK a")
			require.NoError(t, err)
			require.NoError(t, fence.Read(ctx, func(pgx.Tx) error { // it has the connection, so both loads wait in one group
				load(fromB, 2)
				time.Sleep(20 * time.Millisecond)
				load(fromA, 1)
				time.Sleep(20 * time.Millisecond)
				return nil
			}))
			require.Eventually(t, func() bool {
				var waits bool
				err := migration.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_locks WHERE relation = 'a'::regclass AND NOT granted)").Scan(&waits)
				return err == nil && waits
			}, time.Minute, time.Millisecond)
			_, err = migration.Exec(ctx, "LOCK b NOWAIT")
			assert.NoError(t, err, "%v, on a new connection: %v", mode, isNew)
			require.NoError(t, migration.Rollback(ctx))
			loads.Wait()
		}
	})
}

func TestHooksOfThePoolSeeEachCaller(t *testing.T) {
	type tenantKey struct{}
	withWriter(t, pgx.QueryExecModeCacheStatement, func(w *writer) {
		config := w.pool.Config()
		config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			_, err := conn.Exec(ctx, fmt.Sprint("SET app.tenant = ", ctx.Value(tenantKey{})))
			return true, err
		}
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		require.NoError(t, err)
		defer pool.Close()
		load := pgxfence.Query[struct{}](pgxfence.New(pool, sqlfence.Options{}), "SELECT current_setting('app.tenant')::int", pgx.RowTo[int])
		var all sync.WaitGroup
		for tenant := range 20 {
			all.Go(func() {
				for range 5 {
					got, err := load(context.WithValue(t.Context(), tenantKey{}, tenant), struct{}{})
					assert.NoError(t, err)
					assert.Equal(t, tenant, got)
				}
			})
		}
		all.Wait()
		_, err = load(context.WithValue(t.Context(), tenantKey{}, "1; BEGIN"), struct{}{})
		require.ErrorContains(t, err, "a transaction was left open")
	})
}
