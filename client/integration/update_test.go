package integration

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// TestHole_B1_NoOldValueAfterCommit, not even before the writer has ended its intent.
func TestHole_B1_NoOldValueAfterCommit(t *testing.T) {
	n := testnode.Start(t)
	s := newShop(t, 1)
	c := n.Client(t)
	s.install(t, c)
	ctx := testCtx(t)
	_, err := c.Get(ctx, product(0), s.load)
	require.NoError(t, err)
	err = c.Update(ctx, []string{product(0)}, func(wctx context.Context, in client.Intents) error {
		_, err := s.bump(wctx, in, 0, nil)
		v, getErr := c.Get(ctx, product(0), s.load)
		require.NoError(t, getErr)
		require.Equal(t, "2", string(v.Data))
		require.False(t, v.Cached)
		return err
	})
	require.NoError(t, err)
	v, err := c.Get(ctx, product(0), s.load)
	require.NoError(t, err)
	require.Equal(t, "2", string(v.Data))
	require.True(t, v.Cached)
}

// TestHole_B6_PausedWriterIsFenced: the writer's intent expires, a reader that can fence caches
// the key again, and only then the writer continues.
func TestHole_B6_PausedWriterIsFenced(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t)
	s := newShop(t, 1)
	slow := n.Client(t)
	s.install(t, slow)
	reader := n.Client(t, func(o *client.Options) { o.Fencer = s.fence })
	plain := n.Client(t)
	ctx := testCtx(t)
	in, err := slow.BeginIntent(ctx, product(0), client.IntentOptions{Length: 3 * time.Second})
	require.NoError(t, err)
	v, err := reader.Get(ctx, product(0), s.load)
	require.NoError(t, err)
	require.False(t, v.Cached, "quarantined")
	require.Eventually(t, func() bool {
		res, err := plain.Peek(ctx, product(0))
		return err == nil && res.InDoubt && !res.Quarantined
	}, time.Minute, 10*time.Millisecond)
	v, err = plain.Get(ctx, product(0), s.load)
	require.NoError(t, err)
	require.False(t, v.Cached, "in doubt, and this client cannot fence")
	v, err = reader.Get(ctx, product(0), s.load)
	require.NoError(t, err)
	require.True(t, v.Cached)
	require.Equal(t, uint64(1), reader.Stats().Fences)

	intents, err := client.NewIntents(in)
	require.NoError(t, err)
	_, err = s.bump(ctx, intents, 0, nil)
	require.ErrorIs(t, err, client.ErrFenced)
	v, err = plain.Get(ctx, product(0), s.load)
	require.NoError(t, err)
	require.Equal(t, "1", string(v.Data))
	require.True(t, v.Cached)
	require.NoError(t, slow.Update(ctx, []string{product(0)}, func(ctx context.Context, in client.Intents) error {
		_, err := s.bump(ctx, in, 0, nil)
		return err
	}), "the token of a new attempt is above the fence")
}

// TestSchedule_H4_RestartKeepsDoubt: the doubt of an intent without an end survives restarts.
func TestSchedule_H4_RestartKeepsDoubt(t *testing.T) {
	n := testnode.Start(t)
	s := newShop(t, 1)
	c := n.Client(t)
	s.install(t, c)
	ctx := testCtx(t)
	in, err := c.BeginIntent(ctx, product(0), client.IntentOptions{})
	require.NoError(t, err)
	for range 2 { // there is no intent between the restarts
		n.Restart(t)
		require.Eventually(t, func() bool {
			res, err := c.Peek(ctx, product(0))
			return err == nil && res.Status == client.UseSource && res.InDoubt
		}, time.Minute, 10*time.Millisecond)
	}
	reader := n.Client(t, func(o *client.Options) { o.Fencer = s.fence })
	v, err := reader.Get(ctx, product(0), s.load)
	require.NoError(t, err)
	require.True(t, v.Cached)
	intents, err := client.NewIntents(in)
	require.NoError(t, err)
	_, err = s.bump(ctx, intents, 0, nil)
	require.ErrorIs(t, err, client.ErrFenced)
}

// TestSchedule_R12_TokensRiseAboveOldFence: the row is above all tokens of the current epoch.
func TestSchedule_R12_TokensRiseAboveOldFence(t *testing.T) {
	n := testnode.Start(t)
	s := newShop(t, 1)
	c := n.Client(t)
	s.install(t, c)
	ctx := testCtx(t)
	in, err := c.BeginIntent(ctx, product(0), client.IntentOptions{})
	require.NoError(t, err)
	require.NoError(t, c.AbortIntent(ctx, in))
	require.NoError(t, s.fence.Fence(ctx, in.Cluster, in.Shard, (in.Token>>40+1000)<<40|5))
	tries := 0
	require.NoError(t, c.Update(ctx, []string{product(0)}, func(ctx context.Context, in client.Intents) error {
		tries++
		_, err := s.bump(ctx, in, 0, nil)
		return err
	}))
	require.Equal(t, 2, tries)
}
