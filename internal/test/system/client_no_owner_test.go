package system

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
)

// TestClientUpdateWithoutOwner updates two keys, one of them without an owner. The update waits for a
// new owner, unless the caller allows it to go on. Then the other key still gets its intent.
func TestClientUpdateWithoutOwner(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	with := process.Options{Flags: faultFlags("--session-ttl", "10s")} // until then the shards of a dead node have no owner
	c := process.StartCluster(t, with, with, with)
	c.AwaitEven()
	const lost = 2 // the first node is the leader and stays it
	there, err := c.Owned(1, 0)
	require.NoError(t, err)
	gone, err := c.Owned(lost, 0)
	require.NoError(t, err)
	a, b := keyOf("a", there[0]), keyOf("b", gone[0])

	cc, err := client.New(client.Options{Addrs: []string{c.Listen(0), c.Listen(1), c.Listen(lost)}, SettleTimeout: 200 * time.Millisecond})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, cc.Close()) })
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	written := func(_ context.Context, in client.Intents) error { return nil }
	var report client.WithoutCache
	require.NoError(t, cc.Update(ctx, []string{a, b}, written, client.AllowWithoutCache(&report)))
	require.Zero(t, report, "both keys have owners")

	require.NoError(t, c.Nodes[lost].Kill())
	require.ErrorIs(t, cc.Update(ctx, []string{a, b}, written, client.WithIntent(500*time.Millisecond)), client.ErrIntentUnavailable)
	began := time.Now()
	require.NoError(t, cc.Update(ctx, []string{a, b}, func(_ context.Context, in client.Intents) error {
		require.Len(t, in.All(), 1)
		require.Equal(t, a, in.All()[0].Key)
		require.Len(t, in.Guards(), 2, "the rows of both are held")
		return nil
	}, client.AllowWithoutCache(&report)))
	t.Logf("after %v", time.Since(began))
	require.Equal(t, client.WithoutCache{Keys: []string{b}, Stale: []string{b}}, report)

	// A new owner starts empty and accepts the invalidation.
	require.NoError(t, cc.Invalidate(ctx, report.Stale...))
	require.NoError(t, cc.Update(ctx, []string{a, b}, written))
}
