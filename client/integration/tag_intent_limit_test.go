package integration

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// abandonTags lets 16 writers with different tags die, and returns the intents of the last one when all have expired.
func abandonTags(t *testing.T, c *client.Client) (last client.Intents) {
	const length = 2 * time.Second
	for i := 0; i < 16; {
		err := c.UpdateTags(testCtx(t), []string{fmt.Sprint("dead", i)}, nil, func(_ context.Context, in client.Intents) error {
			last = in
			i++
			return errors.New("the writer dies")
		}, client.WithIntent(length))
		require.Error(t, err) // on a busy machine it may be that the intent came too late
	}
	time.Sleep(length)
	guard := last.Guards()[3]
	last, err := client.NewIntents(client.Intent{Key: "k", Cluster: last.Cluster(), Shard: guard.Shard, Token: guard.Token})
	require.NoError(t, err)
	return last
}

func TestSchedule_H17_DeadWritersFillTheRoomForTags(t *testing.T) {
	t.Parallel()
	n, s, c := newSoldShop(t, func(o *client.Options) { o.Namespace = "shop:" })
	late := abandonTags(t, c)
	runs := 0
	write := func(ctx context.Context, in client.Intents) error {
		runs++
		_, err := s.bump(ctx, in, 0, nil)
		return err
	}

	err := n.Client(t).UpdateTags(testCtx(t), []string{"y"}, nil, write)
	require.ErrorIs(t, err, client.ErrIntentUnavailable)
	require.ErrorContains(t, err, "leasectl fence run --all")

	down := errors.New("the database is down")
	broken := n.Client(t, func(o *client.Options) { o.Fencer = fenceFunc(func() error { return down }) })
	err = broken.UpdateTags(testCtx(t), []string{"y"}, nil, write)
	require.ErrorIs(t, err, client.ErrIntentUnavailable)
	require.ErrorContains(t, err, down.Error())
	require.Zero(t, runs)

	require.NoError(t, c.UpdateTags(testCtx(t), []string{"y"}, []string{product(0)}, write, client.WithAttempts(1), client.WithIntent(time.Minute)))
	require.Equal(t, 1, runs)
	require.EqualValues(t, 16, c.Stats().Fences, "one for each shard")
	require.ErrorIs(t, write(testCtx(t), late), client.ErrFenced, "a writer that was only paused")
	v, cached := get(t, c, product(0), s.load)
	require.Equal(t, "2", v)
	require.True(t, cached)
}

type fenceFunc func() error

func (f fenceFunc) Fence(context.Context, string, uint32, uint64) error { return f() }

// TestInterruptedFencingGoesOn: no call has the time to fence all 128 shards, but each goes on where the last one has stopped.
func TestInterruptedFencingGoesOn(t *testing.T) {
	t.Parallel()
	var left atomic.Int32
	c := testnode.Start(t, func(o *testnode.Options) { o.Cluster.Shards = 128 }).Client(t, func(o *client.Options) {
		o.Fencer = fenceFunc(func() error {
			if left.Add(-1) < 0 {
				return context.DeadlineExceeded
			}
			return nil
		})
	})
	abandonTags(t, c)
	update := func() error {
		left.Store(50) // less than a round
		return c.UpdateTags(testCtx(t), []string{"y"}, nil, func(context.Context, client.Intents) error { return nil }, client.WithIntent(time.Minute))
	}
	require.ErrorContains(t, update(), "cannot raise the fences")
	require.ErrorContains(t, update(), "cannot raise the fences")
	require.NoError(t, update())
}

// TestTooManyTagsRaiseNoFence: no fence makes room for them.
func TestTooManyTagsRaiseNoFence(t *testing.T) {
	t.Parallel()
	_, _, c := newSoldShop(t)
	var tags []string
	for i := range 17 {
		tags = append(tags, fmt.Sprint("tag", i))
	}
	require.ErrorContains(t, c.UpdateTags(testCtx(t), tags, nil, nil), "at most 16 tags")
	require.Zero(t, c.Stats().Fences)
}

// TestLiveWritersAreNotFenced: the jobs have room only one after the other, also beside a doubt.
func TestLiveWritersAreNotFenced(t *testing.T) {
	t.Parallel()
	_, _, c := newSoldShop(t)
	require.Error(t, c.UpdateTags(testCtx(t), []string{"dead"}, nil, func(context.Context, client.Intents) error {
		return errors.New("the writer dies")
	}, client.WithIntent(500*time.Millisecond)))
	done := make(chan error)
	for job := range 2 {
		var tags []string
		for i := range 10 {
			tags = append(tags, fmt.Sprint("job", job, "-", i))
		}
		go func() {
			done <- c.UpdateTags(t.Context(), tags, nil, func(context.Context, client.Intents) error {
				time.Sleep(2 * time.Second)
				return nil
			}, client.WithIntent(time.Minute))
		}()
	}
	require.NoError(t, errors.Join(<-done, <-done))
	require.Zero(t, c.Stats().Fences)
}
