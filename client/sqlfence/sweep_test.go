package sqlfence_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

func TestSchedule_U18_ASweepSkipsAWriter(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		s.installed(t)
		require.NoError(t, s.Fence.Fence(ctx(t), cluster, 2, 50))
		require.NoError(t, s.InTx(ctx(t), intents(t, 3, 10), func(sqlfence.Tx) error {
			raised, err := s.FenceMany(ctx(t), cluster, map[uint32]uint64{1: 20, 2: 30, 3: 40, shards: 1})
			require.NoError(t, err)
			require.Equal(t, []uint32{1, 2}, raised)
			return nil
		}))
		require.Equal(t, []uint64{0, 20, 50, 0}, []uint64{s.row(t, 0), s.row(t, 1), s.row(t, 2), s.row(t, 3)})
		require.ErrorIs(t, s.InTx(ctx(t), intents(t, 1, 10), set(ctx(t), 1)), client.ErrFenced)
	})
	_, err := newSQLite(t).FenceMany(ctx(t), cluster, nil)
	require.ErrorIs(t, err, errors.ErrUnsupported)
}

// pausingConn calls a function before each message to the database.
type pausingConn struct {
	net.Conn
	pause func()
}

func (c pausingConn) Write(b []byte) (int, error) {
	c.pause()
	return c.Conn.Write(b)
}

// U18: 1 A sweep locks all rows. 2 Its process pauses before COMMIT. 3 All writers wait.
func TestSchedule_U18_APausedSweepHoldsNoLock(t *testing.T) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		return
	}
	db := open(t, "pgx", dsn)
	require.NoError(t, sqlfence.Postgres(db, sqlfence.Options{}).Install(ctx(t), cluster, shards))
	config, err := pgxpool.ParseConfig(dsn)
	require.NoError(t, err)
	config.ConnConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := new(net.Dialer).DialContext(ctx, network, addr)
		return pausingConn{nc, func() {
			_, err := db.Exec("SELECT FROM leasecache_fence FOR SHARE NOWAIT")
			assert.NoError(t, err)
		}}, err
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	defer pool.Close()
	wrapped := stdlib.OpenDB(*config.ConnConfig)
	defer wrapped.Close()
	for _, sweep := range []func(context.Context, string, map[uint32]uint64) ([]uint32, error){
		pgxfence.New(pool, sqlfence.Options{}).FenceMany, sqlfence.Postgres(wrapped, sqlfence.Options{}).FenceMany,
	} {
		raised, err := sweep(ctx(t), cluster, map[uint32]uint64{1: 20, 2: 30})
		require.NoError(t, err)
		require.Equal(t, []uint32{1, 2}, raised)
	}
}

func TestWaitingFencesHoldUpNeitherLoadsNorOtherShards(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		s.installed(t).db.SetMaxOpenConns(6)
		fence := s.fence(sqlfence.Options{LockTimeout: time.Hour})
		writer, err := s.db.BeginTx(ctx(t), nil)
		require.NoError(t, err)
		require.NoError(t, exec(t, writer, "SELECT FROM leasecache_fence WHERE shard < 8 FOR SHARE"))
		var fences sync.WaitGroup
		for id := range uint32(8) {
			fences.Go(func() { assert.NoError(t, fence.Fence(ctx(t), cluster, id, 1)) })
		}
		awaitNumber(t, s.db, "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()", 3)
		require.Zero(t, s.value(t))
		require.Eventually(t, func() bool {
			brief, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			return fence.Fence(brief, cluster, 8, 1) == nil
		}, 20*time.Second, time.Millisecond, "a shard without a writer")
		require.NoError(t, writer.Rollback())
		fences.Wait()
	})
}
