package integration

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// checkedFence is a fence that knows whether it is installed.
type checkedFence struct {
	fence *sqlfence.Fence
	db    *sql.DB
}

func (f checkedFence) Fence(ctx context.Context, cluster string, shard uint32, token uint64) error {
	return f.fence.Fence(ctx, cluster, shard, token)
}

func (f checkedFence) Installed(ctx context.Context, cluster string, shards uint32) error {
	var n uint32
	err := f.db.QueryRowContext(ctx, "SELECT count(*) FROM leasecache_fence WHERE cluster = '"+cluster+"'").Scan(&n)
	if err == nil && n < shards {
		err = fmt.Errorf("%w: %d of %d rows", sqlfence.ErrNotInstalled, n, shards)
	}
	return err
}

// TestHole_C15_OldWriterMeetsNewCache:
//
//	1: W opens an intent, checks the fence, and writes v2. 2: the cache is lost, and comes back new and empty.
//	3: R loads v1. 4: W commits v2, and its lc is lost. R must not get v1 from the cache.
func TestHole_C15_OldWriterMeetsNewCache(t *testing.T) {
	t.Parallel()
	n, s := testnode.Start(t), newShop(t, 1)
	reader := n.Client(t, func(o *client.Options) { o.Fencer = checkedFence{s.fence, s.db} })
	s.install(t, reader)
	_, cached := get(t, reader, product(0), s.load)
	require.True(t, cached)
	old, err := reader.Cluster(testCtx(t))
	require.NoError(t, err)

	writer := n.Client(t)
	intent, err := writer.BeginIntent(testCtx(t), product(0), client.IntentOptions{})
	require.NoError(t, err)
	in, err := client.NewIntents(intent)
	require.NoError(t, err)
	wrote, commit, committed := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	go func() {
		committed <- s.fence.InTx(testCtx(t), in, func(tx sqlfence.Tx) error {
			_, err := tx.ExecContext(testCtx(t), "UPDATE product SET version = 2 WHERE id = 0")
			close(wrote)
			<-commit
			return err
		})
	}()
	<-wrote

	n.Dir = filepath.Join(filepath.Dir(n.Dir), "new")
	n.Restart(t)
	for range 20 { // the first reads may find no connection
		v, cached := get(t, reader, product(0), s.load)
		require.Equal(t, "1", v)
		require.False(t, cached, "a writer of the old cluster may still commit")
	}
	fresh := n.Client(t, func(o *client.Options) { o.Fencer = checkedFence{s.fence, s.db} })
	_, cached = get(t, fresh, product(0), s.load)
	require.False(t, cached, "a new client does not know the old cluster")
	close(commit)
	require.NoError(t, <-committed)
	v, cached := get(t, reader, product(0), s.load)
	require.Equal(t, "2", v)
	require.False(t, cached)

	write := func(ctx context.Context, in client.Intents) error { _, err := s.bump(ctx, in, 0, nil); return err }
	err = reader.Update(testCtx(t), []string{product(0)}, write, client.AllowWithoutCache(nil))
	require.ErrorIs(t, err, client.ErrIntentUnavailable)
	require.ErrorIs(t, err, sqlfence.ErrNotInstalled)
	require.ErrorContains(t, err, "leasectl fence install --retire "+old.ID+"`, with --postgres")
	require.Equal(t, 1, strings.Count(err.Error(), "leasectl"), err)

	// This is what the command does.
	_, err = s.db.Exec(fmt.Sprintf("UPDATE leasecache_fence SET token = %d WHERE cluster = '%s'", math.MaxInt64, old.ID))
	require.NoError(t, err)
	s.install(t, reader)
	require.NoError(t, reader.Update(testCtx(t), []string{product(0)}, write), "it recovers by itself")
	v, cached = get(t, reader, product(0), s.load)
	require.Equal(t, "3", v)
	require.True(t, cached)
}

// TestHole_C15_ClusterReturns:
//
//	1: this cluster caches v1. 2: another one is installed, and W commits v2 through it. 3: this one is retired.
func TestHole_C15_ClusterReturns(t *testing.T) {
	t.Parallel()
	n, s, busy := newSoldShop(t)
	var log bytes.Buffer
	fenced := func(o *client.Options) { o.Fencer = s.fence }
	version := func(c *client.Client) string { v, _ := get(t, c, product(0), s.load); return v }
	require.Equal(t, "1", version(busy))
	require.NoError(t, s.fence.Install(testCtx(t), "successor", 4))
	_, err := s.db.Exec("UPDATE product SET version = 2")
	require.NoError(t, err)

	idle := n.Client(t, fenced, func(o *client.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	require.Equal(t, "1", version(idle), "a stray installation does not switch the cache off")
	require.Contains(t, log.String(), "--retire successor")

	info, err := busy.Cluster(testCtx(t))
	require.NoError(t, err)
	require.NoError(t, s.fence.Retire(testCtx(t), info.ID))
	require.Equal(t, "2", version(n.Client(t, fenced)))
	hook.Of(idle).Fences.AgeAnswer(time.Minute)
	require.Equal(t, "2", version(idle))
	hook.Of(busy).Fences.AgeAnswer(20 * time.Second)
	require.Eventually(t, func() bool { return version(busy) == "2" }, 25*time.Second, time.Millisecond)
	_, err = busy.Peek(testCtx(t), product(0))
	require.ErrorIs(t, err, client.ErrRetired)
	many, err := busy.GetMulti(testCtx(t), []string{product(0), product(1)}, func(context.Context, []string) (map[string]client.Value, error) { return nil, nil })
	require.NoError(t, err)
	require.Empty(t, many[product(0)].Value.Data)
}
