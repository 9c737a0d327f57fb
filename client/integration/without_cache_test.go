package integration

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// cable is the network between one client and the cache. It can be cut, or lose all replies.
type cable struct {
	deaf  atomic.Bool
	mu    sync.Mutex
	cut   bool
	conns []net.Conn
}

func (c *cable) set(cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut = cut
	for _, nc := range c.conns {
		_ = nc.Close()
	}
	c.conns = nil
}

func (c *cable) options(o *client.Options) {
	o.RequestTimeout, o.SettleTimeout = time.Second, 3*time.Second
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.cut {
			return nil, errors.New("the cable is cut")
		}
		nc, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err == nil {
			c.conns = append(c.conns, nc)
			nc = &lossy{nc, &c.deaf}
		}
		return nc, err
	}
}

type lossy struct {
	net.Conn
	deaf *atomic.Bool
}

func (l *lossy) Read(b []byte) (n int, err error) {
	for {
		if n, err = l.Conn.Read(b); err != nil || !l.deaf.Load() {
			return n, err
		}
	}
}

// TestSchedule_H16_WithoutCache_OtherReadersAreStale shows what AllowWithoutCache gives up:
//
//	1: R fills v1. 2: W is cut off from the cache, and commits v2 without an intent.
//	3: W's update has returned, and R, which is not cut off, still hits v1. 4: W reaches
//	the cache again and invalidates the keys of the report.
func TestSchedule_H16_WithoutCache_OtherReadersAreStale(t *testing.T) {
	t.Parallel()
	n, s, reader := newSoldShop(t)
	var link cable
	writer := n.Client(t, link.options)
	s.update(t, writer, "UPDATE product SET version = 1", product(0)) // now it knows the cluster
	_, cached := get(t, reader, product(0), s.load)
	require.True(t, cached)

	link.set(true)
	var report client.WithoutCache
	bump := func(ctx context.Context, in client.Intents) error {
		_, err := s.bump(ctx, in, 0, nil)
		return err
	}
	require.ErrorIs(t, writer.Update(testCtx(t), []string{product(0)}, bump, client.WithIntent(400*time.Millisecond)), client.ErrIntentUnavailable)
	require.NoError(t, writer.Update(testCtx(t), []string{product(0)}, bump, client.AllowWithoutCache(&report)))
	require.Equal(t, []string{product(0)}, report.Stale)
	v, _ := get(t, reader, product(0), fail)
	require.Equal(t, "1", v, "the hole")

	link.set(false)
	require.NoError(t, writer.Invalidate(testCtx(t), report.Stale...))
	v, _ = get(t, reader, product(0), s.load)
	require.Equal(t, "2", v)
}

// TestSchedule_H16_WithoutCache_RestartedServerIsEmpty: if the server itself was down and makes no warm
// restart, it has no stale values when it comes back.
func TestSchedule_H16_WithoutCache_RestartedServerIsEmpty(t *testing.T) {
	t.Parallel()
	n, s, reader := newSoldShop(t)
	writer := n.Client(t, new(cable).options)
	_, cached := get(t, reader, product(0), s.load)
	require.True(t, cached)
	require.NoError(t, n.Stop())
	require.NoError(t, writer.Update(testCtx(t), []string{product(0)}, func(ctx context.Context, in client.Intents) error {
		_, err := s.bump(ctx, in, 0, nil)
		return err
	}, client.AllowWithoutCache(nil)))
	require.Equal(t, uint64(1), writer.Stats().LeftStale, "the client cannot know whether the server restarts empty")
	n.Restart(t)
	v, _ := get(t, reader, product(0), s.load)
	require.Equal(t, "2", v)
}

// TestSchedule_H16_WithoutCache_FenceWaitsForUnknownCommit shows what still holds:
//
//	1: R has filled v1. 2: W, cut off, checks the fence, writes v2, and gets no reply to
//	its COMMIT, which is still under way. 3: the cache can be reached again, and W opens
//	the missing intent. 4: it expires. R gets a lease in doubt and fences: this waits for
//	W's transaction, and R reads v2.
//
// If W had not locked the row, R would fill v1, and it would stay. SQLite has only one writer at a time,
// but PostgreSQL has many.
func TestSchedule_H16_WithoutCache_FenceWaitsForUnknownCommit(t *testing.T) {
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) {
		t.Parallel()
		unknownCommitIsWaitedFor(t, newShop(t, 1))
	})
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		dsn, ok := database.Postgres.DSN(t)
		if !ok {
			return
		}
		db, err := sql.Open("pgx", dsn)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		unknownCommitIsWaitedFor(t, stockShop(t, db, sqlfence.Postgres(db, sqlfence.Options{}), 1))
	})
}

func unknownCommitIsWaitedFor(t *testing.T, s *shop) {
	n := testnode.Start(t)
	reader := n.Client(t, func(o *client.Options) { o.Fencer = s.fence })
	s.install(t, reader)
	var link cable
	writer := n.Client(t, link.options)
	s.update(t, writer, "UPDATE product SET version = 1", product(0))
	_, cached := get(t, reader, product(0), s.load)
	require.True(t, cached)

	link.set(true)
	commit, committed := make(chan struct{}), make(chan error, 1)
	var report client.WithoutCache
	err := writer.Update(testCtx(t), []string{product(0)}, func(_ context.Context, in client.Intents) error {
		require.Len(t, in.Guards(), 1)
		wrote := make(chan struct{})
		go func() {
			committed <- s.fence.InTx(context.Background(), in, func(tx sqlfence.Tx) error {
				_, err := tx.ExecContext(context.Background(), "UPDATE product SET version = 2 WHERE id = 0")
				close(wrote)
				<-commit
				return err
			})
		}()
		<-wrote
		link.set(false)
		return errors.New("the reply to COMMIT was lost")
	}, client.AllowWithoutCache(&report), client.WithIntent(3*time.Second))
	var unknown *client.OutcomeUnknownError
	require.ErrorAs(t, err, &unknown)
	require.Equal(t, client.WithoutCache{Keys: []string{product(0)}}, report)

	v, cached := get(t, reader, product(0), s.load)
	require.Equal(t, "1", v, "v2 is not committed yet")
	require.False(t, cached)
	require.Eventually(t, func() bool {
		res, err := reader.Peek(testCtx(t), product(0))
		return err == nil && res.InDoubt
	}, time.Minute, 10*time.Millisecond)
	time.AfterFunc(300*time.Millisecond, func() { close(commit) })
	v, cached = get(t, reader, product(0), s.load)
	require.Equal(t, "2", v)
	require.True(t, cached)
	require.NoError(t, <-committed)
}

// TestSchedule_H2_WithoutCache_OldFenceEndsNoDoubt:
//
//	1: W's lw arrives and its reply is lost: the intent is T1, which W does not know.
//	2: R fences another key of the shard at T2 > T1, and pauses. 3: W writes without the
//	cache; the fence row does not reject it. The reply to its COMMIT, which is still under
//	way, is lost. 4: W requests the intent again. If it got T1, that would expire, and
//	5: R's fill, under T2, would end the doubt. 6: R2 fills v1. 7: W's transaction commits.
func TestSchedule_H2_WithoutCache_OldFenceEndsNoDoubt(t *testing.T) {
	t.Parallel()
	n, s, reader := newSoldShop(t)
	var link cable
	writer := n.Client(t, link.options)
	s.update(t, writer, "UPDATE product SET version = 1", product(0))
	info, err := writer.Cluster(testCtx(t))
	require.NoError(t, err)
	other := "other:0"
	for i := 1; info.Shard(other) != info.Shard(product(0)); i++ {
		other = fmt.Sprintf("other:%d", i)
	}

	link.deaf.Store(true)
	commit, committed := make(chan struct{}), make(chan error, 1)
	var fenced client.Lease
	err = writer.Update(testCtx(t), []string{product(0)}, func(_ context.Context, in client.Intents) error {
		require.Equal(t, []string{product(0)}, in.Without())
		require.EventuallyWithT(t, func(c *assert.CollectT) { // the short length also limits the time to open the intent
			_, err := reader.BeginIntent(testCtx(t), other, client.IntentOptions{Length: 500 * time.Millisecond})
			assert.NoError(c, err)
		}, time.Minute, 10*time.Millisecond)
		require.Eventually(t, func() bool {
			res, err := reader.GetWithLease(testCtx(t), other, client.LeaseOptions{CanFence: true})
			fenced = res.Lease
			return err == nil && fenced.Doubt
		}, time.Minute, 10*time.Millisecond)
		require.NoError(t, reader.FenceSource(testCtx(t), fenced))

		wrote := make(chan struct{})
		go func() {
			committed <- s.fence.InTx(context.Background(), in, func(tx sqlfence.Tx) error {
				_, err := tx.ExecContext(context.Background(), "UPDATE product SET version = 2 WHERE id = 0")
				close(wrote)
				<-commit
				return err
			})
		}()
		<-wrote
		link.deaf.Store(false)
		link.set(false)
		return errors.New("the reply to COMMIT was lost")
	}, client.AllowWithoutCache(nil), client.WithIntent(2*time.Second))
	var unknown *client.OutcomeUnknownError
	require.ErrorAs(t, err, &unknown)

	require.Eventually(t, func() bool {
		res, err := reader.Peek(testCtx(t), product(0))
		return err == nil && res.InDoubt && !res.Quarantined
	}, time.Minute, 10*time.Millisecond)
	require.NoError(t, reader.SetIfLeaseValid(testCtx(t), other, []byte("v"), fenced, client.FillOptions{Fenced: true}))
	plain := n.Client(t) // cannot fence, so it does not wait for the transaction
	_, cached := get(t, plain, product(0), s.load)
	require.False(t, cached, "the transaction may still commit")
	close(commit)
	require.NoError(t, <-committed)
	v, _ := get(t, reader, product(0), s.load)
	require.Equal(t, "2", v)
}

// TestSchedule_R12_WithoutCache_RowOfFormerLife: the row is above all tokens of the cache, and
// does not reject a writer without a token. The intent that the writer opens after an unknown
// outcome is also below the row, and its doubt ends when any client reports the row. So the key
// may become stale, and the report names it.
func TestSchedule_R12_WithoutCache_RowOfFormerLife(t *testing.T) {
	t.Parallel()
	n, s, _ := newSoldShop(t)
	var link cable
	writer := n.Client(t, link.options)
	in, err := writer.BeginIntent(testCtx(t), product(0), client.IntentOptions{})
	require.NoError(t, err)
	require.NoError(t, writer.AbortIntent(testCtx(t), in))
	above := (in.Token>>40 + 1000) << 40
	for _, row := range []uint64{in.Token, above} {
		var stale []string
		if row == above {
			stale = []string{product(0)}
		}
		require.NoError(t, s.fence.Fence(testCtx(t), in.Cluster, in.Shard, row))
		link.set(true)
		var report client.WithoutCache
		err = writer.Update(testCtx(t), []string{product(0)}, func(ctx context.Context, in client.Intents) error {
			_, err := s.bump(ctx, in, 0, nil)
			require.NoError(t, err)
			link.set(false)
			return errors.New("the reply to COMMIT was lost")
		}, client.AllowWithoutCache(&report), client.WithIntent(3*time.Second))
		var unknown *client.OutcomeUnknownError
		require.ErrorAs(t, err, &unknown)
		require.Equal(t, client.WithoutCache{Keys: []string{product(0)}, Stale: stale}, report, "row %d", row)
	}
}
