//go:build !race

package system

import (
	"context"
	"log/slog"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/paced"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

// TestOutagesOfTheGoClient lets the leader hang, and then a second node. The client has its default options.
func TestOutagesOfTheGoClient(t *testing.T) {
	process.NeedsQuiet(t)
	process.NeedsCluster(t)
	const shards = 64
	with := process.Options{Flags: []string{"--shards", "64", "--session-ttl", "3s"}}
	nodes := process.StartCluster(t, with, with, with)
	nodes.AwaitVoters()
	nodes.AwaitEven()
	o := client.Options{Addr: nodes.Listen(0), Fencer: paced.Fence{}, Logger: slog.New(slog.DiscardHandler)}
	if !process.QuietMachine() {
		o.RetryFor = 20 * time.Second
	}
	c, err := client.New(o)
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, paced.Warm(t.Context(), c))
	first := nodes.Leader()
	second, survivor := (first+1)%3, (first+2)%3
	owned, err := nodes.Owned(survivor, survivor)
	require.NoError(t, err)

	process.Pause(t, nodes.Nodes[first].PID())
	byTag := make(chan error, 1)
	go func() {
		byTag <- c.UpdateTags(t.Context(), []string{"tag"}, nil, func(context.Context, client.Intents) error { return nil })
	}()
	var kept []string
	for _, call := range paced.Run(t.Context(), c, 6*time.Second) {
		require.NoError(t, call.Err)
		if !call.Update && slices.Contains(owned, int(shard.Of([]byte(call.Key), shards))) {
			kept = append(kept, call.Key)
		}
	}
	require.NoError(t, <-byTag)
	kept = slices.Compact(slices.Sorted(slices.Values(kept)))

	process.Pause(t, nodes.Nodes[second].PID())
	require.Eventually(t, func() bool {
		return !slices.ContainsFunc(paced.Run(t.Context(), c, 100*time.Millisecond), func(call paced.Call) bool {
			return call.Took > paced.Slow || call.Update != (call.Err != nil) || !call.Update && !call.Loaded
		})
	}, 2*time.Minute, time.Millisecond, "without a majority, calls fail or fall back at once")
	brief, err := client.New(client.Options{Addr: nodes.Listen(survivor), Logger: o.Logger, RetryFor: 2 * time.Second})
	require.NoError(t, err)
	require.Error(t, brief.Invalidate(t.Context(), kept[0]))
	require.ErrorIs(t, brief.Close(), client.ErrUnavailable, "it could not repeat the invalidation")

	require.NoError(t, nodes.Nodes[second].Signal(syscall.SIGCONT))
	for i, key := range kept {
		var res client.LeaseResult
		nodes.Await("the survivor serves again", func() (err error) { res, err = c.Peek(t.Context(), key); return err })
		require.Equal(t, i > 0, res.Status == client.Hit, "it has all its values but the one whose invalidation it has rejected")
	}
}
