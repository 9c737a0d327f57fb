package client

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/protocol"
)

const (
	fullShardReply = "SERVER_ERROR unavailable: " + protocol.TextIntentsFull + "; nothing was done"
	intentReply    = "HD L7 e60000"
)

func writeNothing(context.Context, Intents) error { return nil }

// occupy starts as many updates of a key as may write at once. They end when release is called.
func occupy(t *testing.T, c *Client, key string, first WriteFunc) (release func()) {
	var writing, updates sync.WaitGroup
	writing.Add(writersPerKey)
	over := make(chan struct{})
	var once sync.Once
	for range writersPerKey {
		updates.Go(func() {
			assert.NoError(t, c.Update(t.Context(), []string{key}, func(ctx context.Context, in Intents) (err error) {
				writing.Done()
				writing.Wait()
				once.Do(func() { err = first(ctx, in) })
				<-over
				return err
			}, WithIntent(time.Minute)))
		})
	}
	writing.Wait()
	return func() {
		close(over)
		updates.Wait()
	}
}

func TestAnUpdateInTheQueueHasNoIntent(t *testing.T) {
	f := newFake(t)
	f.on("lw", intentReply)
	c := f.client()
	release := occupy(t, c, "hot", writeNothing)

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	err := c.Update(ctx, []string{"hot"}, writeNothing)
	require.ErrorIs(t, err, ErrIntentUnavailable)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Len(t, f.seen("lw", "la"), writersPerKey)
	require.NoError(t, c.Update(t.Context(), []string{"cart", "hot"}, writeNothing), "it may write another row")

	release()
	require.NoError(t, c.Update(t.Context(), []string{"hot"}, writeNothing))
}

// U15: 1 W has row locks. 2 The other writers of k wait for them. 3 W's write function updates k.
func TestSchedule_U15_ANestedUpdateDoesNotWait(t *testing.T) {
	f := newFake(t)
	f.on("lw", intentReply)
	f.on("lw full", fullShardReply, intentReply)
	c := f.client()
	nested := make(chan error, 2)
	defer occupy(t, c, "hot", func(ctx context.Context, _ Intents) error {
		nested <- c.Update(ctx, []string{"hot"}, writeNothing)
		nested <- c.Update(ctx, []string{"full"}, writeNothing)
		return nil
	})()
	require.NoError(t, <-nested)
	require.ErrorIs(t, <-nested, ErrIntentUnavailable)
}

func TestAFullShardIsNoOutage(t *testing.T) {
	fs := newFakes(t, 3)
	full, other := fs.key(1, 0), fs.key(2, 0)
	var requests atomic.Int32
	fs.serve(1, fs.list[1], func(q query) (string, bool) {
		return fullShardReply, q.verb == "lw" && requests.Add(1)/2 == 1 // the second and the third
	})
	c := fs.client(func(o *Options) { o.RetryFor = time.Minute })
	require.NoError(t, c.Update(t.Context(), []string{full, other}, writeNothing))
	maps := c.router.Status().Maps

	require.NoError(t, c.Update(t.Context(), []string{full, other}, writeNothing))
	require.Equal(t, []int{0, 4, 4}, fs.asked("lw"))
	require.Equal(t, []int{0, 0, 2}, fs.asked("la"), "it holds no intent while it waits")
	require.Equal(t, maps, c.router.Status().Maps)
}

// The callers in the queue do not each wait for their whole time.
func TestAShardThatStaysFull(t *testing.T) {
	const callers, retryFor = 100 * writersPerKey, 300 * time.Millisecond
	f := newFake(t)
	f.on("lw", fullShardReply)
	c := f.client()
	var without WithoutCache
	err := c.Update(t.Context(), []string{"hot"}, nil, WithRetryFor(0), AllowWithoutCache(&without))
	require.ErrorIs(t, err, ErrIntentUnavailable)
	require.Len(t, f.seen("lw"), 1)

	var updates sync.WaitGroup
	for range callers {
		updates.Go(func() {
			began := time.Now()
			err := c.Update(t.Context(), []string{"hot"}, nil, WithRetryFor(retryFor))
			assert.ErrorIs(t, err, ErrIntentUnavailable)
			assert.ErrorContains(t, err, protocol.TextIntentsFull)
			assert.GreaterOrEqual(t, time.Since(began), retryFor)
		})
	}
	updates.Wait()
	require.Less(t, len(f.seen("lw")), 3*callers)
	require.Empty(t, f.seen("la"))
}
