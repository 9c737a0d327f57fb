package sqlfence_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/internal/test/database"
)

// checker is a writer with one connection, beside a source with a pool of its own.
type checker struct {
	*source
	own    *sql.DB
	writer *sqlfence.Fence
	trips  atomic.Int64
}

type tripCounter struct {
	net.Conn
	trips *atomic.Int64
}

func (c tripCounter) Write(b []byte) (int, error) {
	c.trips.Add(1)
	return c.Conn.Write(b)
}

var neverPing = stdlib.OptionShouldPing(func(context.Context, stdlib.ShouldPingParams) bool { return false })

func bare(_ *testing.T, config *pgxpool.Config) driver.Connector {
	return stdlib.GetConnector(*config.ConnConfig, neverPing)
}

func fromPool(t *testing.T, config *pgxpool.Config) driver.Connector {
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return stdlib.GetPoolConnector(pool, neverPing)
}

// tracer wraps connections as the libraries for tracing do.
type tracer struct{ driver.Connector }

type fullConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ExecerContext
	driver.QueryerContext
}

func (w tracer) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := w.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return struct{ fullConn }{conn.(fullConn)}, nil
}

func traced(t *testing.T, config *pgxpool.Config) driver.Connector { return tracer{bare(t, config)} }

func newChecker(t *testing.T, parameters string, connect func(*testing.T, *pgxpool.Config) driver.Connector) *checker {
	if !database.Postgres.Wanted(t) {
		t.SkipNow()
	}
	t.Parallel()
	dsn, _ := database.Postgres.DSN(t)
	db := open(t, "pgx", dsn)
	c := &checker{source: newSource(t, db, func(o sqlfence.Options) *sqlfence.Fence { return sqlfence.Postgres(db, o) })}
	require.NoError(t, c.Install(ctx(t), cluster, 1024))
	config, err := pgxpool.ParseConfig(dsn + parameters)
	require.NoError(t, err)
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return tripCounter{conn, &c.trips}, err
	}
	c.own = sql.OpenDB(connect(t, config))
	c.own.SetMaxOpenConns(1)
	t.Cleanup(func() { require.NoError(t, c.own.Close()) })
	c.writer = sqlfence.Postgres(c.own, sqlfence.Options{})
	return c
}

// write runs fn with the token 100-i in each shard i below n.
func (c *checker) write(t *testing.T, n int, fn func(sqlfence.Tx) error) error {
	var list []client.Intent
	for i := range n {
		list = append(list, client.Intent{Key: fmt.Sprint(i), Token: uint64(100 - i), Cluster: cluster, Shard: uint32(i)})
	}
	in, err := client.NewIntents(list...)
	if err != nil {
		return err
	}
	return c.writer.InTx(ctx(t), in, fn)
}

func countRows(t *testing.T, db *sql.DB, statement string) int {
	t.Helper()
	result, err := db.Exec(statement)
	require.NoError(t, err)
	n, err := result.RowsAffected()
	require.NoError(t, err)
	return int(n)
}

const (
	preparedChecks = "SELECT FROM pg_prepared_statements WHERE statement LIKE '%advisory%'"
	// The keys are those of all releases.
	advisoryLocks = `SELECT FROM pg_locks JOIN pg_database d ON d.oid = database, generate_series(0, 15) AS s
		WHERE datname = current_database() AND locktype = 'advisory' AND mode = 'ShareLock'
		AND classid::bigint << 32 | objid::bigint = hashtextextended('leasecache_fence ` + cluster + ` ' || s, 0)`
	freeRows = "SELECT FROM leasecache_fence WHERE cluster = '" + cluster + "' AND shard < 16 FOR NO KEY UPDATE SKIP LOCKED"
)

func TestOnlyTheDefaultModePreparesTheCheck(t *testing.T) {
	for name, test := range map[string]struct {
		parameters string
		connect    func(*testing.T, *pgxpool.Config) driver.Connector
		prepared   int
	}{
		"default":         {"", bare, 2},
		"wrapped":         {"", traced, 2},
		"from a pool":     {"", fromPool, 2},
		"without a cache": {"&statement_cache_capacity=0", bare, 0},
		"cache_describe":  {"&default_query_exec_mode=cache_describe", bare, 0},
		"describe_exec":   {"&default_query_exec_mode=describe_exec", traced, 0},
		"exec":            {"&default_query_exec_mode=exec", fromPool, 0},
		"simple_protocol": {"&default_query_exec_mode=simple_protocol", bare, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := newChecker(t, test.parameters, test.connect)
			require.NoError(t, c.own.Ping())
			c.trips.Store(0)
			for range 10 {
				for _, n := range []int{1, 8, 9} {
					require.NoError(t, c.write(t, n, set(ctx(t), n)))
				}
			}
			require.EqualValues(t, 30*4+test.prepared, c.trips.Load(), "BEGIN, the check, UPDATE and COMMIT")
			require.Equal(t, test.prepared, countRows(t, c.own, preparedChecks+" AND generic_plans > 0"))

			countRows(t, c.own, "SET default_transaction_read_only = on")
			err := c.write(t, 1, func(sqlfence.Tx) error { panic("the write has run") })
			require.Equal(t, "25006", pgsql.State(err))
			require.True(t, client.IsRolledBack(err))
			require.NotErrorIs(t, err, sqlfence.ErrReplica)
		})
	}
}

func TestTheCheckSurvivesLostStatements(t *testing.T) {
	c := newChecker(t, "", bare)
	runs := 0
	err := c.write(t, 1, func(tx sqlfence.Tx) error {
		runs++
		_, err := tx.ExecContext(ctx(t), "EXECUTE lost")
		return err
	})
	require.True(t, pgsql.OtherSession(err))
	require.Equal(t, 1, runs, "the write's own statement is no reason to repeat it")

	countRows(t, c.own, "DISCARD ALL")
	for range 3 {
		require.NoError(t, c.write(t, 1, func(tx sqlfence.Tx) error {
			runs++
			return set(ctx(t), runs)(tx)
		}))
	}
	require.Equal(t, 4, c.value(t))
	require.Zero(t, countRows(t, c.own, preparedChecks))
}

func TestSchedule_H10_TheCheckLocksAndComparesEachShard(t *testing.T) {
	for _, plan := range []string{"force_custom_plan", "force_generic_plan"} {
		t.Run(plan, func(t *testing.T) {
			c := newChecker(t, "&plan_cache_mode="+plan, bare)
			const setTokens = "UPDATE leasecache_fence SET token = 100 - shard + (shard = %d)::integer WHERE cluster = '" + cluster + "' AND shard < 16"
			for n := 1; n <= pgsql.MaxPrepared+1; n++ {
				countRows(t, c.db, fmt.Sprintf(setTokens, n))
				require.NoError(t, c.write(t, n, func(sqlfence.Tx) error {
					require.Equal(t, n, countRows(t, c.db, advisoryLocks))
					require.Equal(t, 16-n, countRows(t, c.db, freeRows))
					return nil
				}))
				for raised := range uint64(n) {
					countRows(t, c.db, fmt.Sprintf(setTokens, raised))
					var fenced *client.FencedError
					require.ErrorAs(t, c.write(t, n, set(ctx(t), 1)), &fenced)
					require.Equal(t, client.FencedError{Shard: uint32(raised), Token: 100 - raised, Row: 101 - raised}, *fenced)
				}
			}
			require.Zero(t, c.value(t))
		})
	}
}

// The statement's snapshot is older than its locks:
//
//	1: R has the advisory lock of shard 2. 2: W's check waits for it, and has locked no row. 3: R raises the row, and commits.
func TestSchedule_H10_TheRowRisesWhileTheCheckWaits(t *testing.T) {
	for _, level := range []sql.IsolationLevel{sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable} {
		t.Run(level.String(), func(t *testing.T) {
			c := newChecker(t, "&plan_cache_mode=force_generic_plan", bare)
			c.writer = sqlfence.Postgres(c.own, sqlfence.Options{Isolation: level})
			recoverer, err := c.db.BeginTx(ctx(t), nil)
			require.NoError(t, err)
			_, err = recoverer.Exec("SELECT pg_advisory_xact_lock(hashtextextended('leasecache_fence " + cluster + " 2', 0))")
			require.NoError(t, err)

			result := make(chan error, 1)
			go func() { result <- c.write(t, 4, set(ctx(t), 1)) }()
			for countRows(t, c.db, advisoryLocks+" AND NOT granted") == 0 {
				require.Empty(t, result, "the writer has not waited")
				time.Sleep(time.Millisecond)
			}
			require.Equal(t, 2, countRows(t, c.db, advisoryLocks+" AND granted AND s < 2"))
			require.Zero(t, countRows(t, c.db, advisoryLocks+" AND s > 2"))
			require.Equal(t, 16, countRows(t, c.db, freeRows))

			_, err = recoverer.Exec("UPDATE leasecache_fence SET token = 99 WHERE shard = 2")
			require.NoError(t, err)
			require.NoError(t, recoverer.Commit())
			require.ErrorIs(t, <-result, client.ErrFenced)
			require.Zero(t, c.value(t))
		})
	}
}
