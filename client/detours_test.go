package client

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// lostOwner returns two nodes. The second one has no session, and the first one does not reply to a request for its keys until the test ends.
func lostOwner(t *testing.T, change func(*Options)) (_ *fakes, _ *Client, forwarded chan string) {
	fs, forwarded := newFakes(t, 2), make(chan string, 100)
	c := fs.client(func(o *Options) { o.PoolSize = 1 }, change)
	fs.serve(1, fs.list[1], func(query) (string, bool) { return "SERVER_ERROR unavailable: no session; nothing was done", true })
	fs.serve(0, fs.list[0], func(q query) (string, bool) {
		if q.verb == "lt" || fs.owner(q.key) == 1 {
			forwarded <- q.key
			<-t.Context().Done()
		}
		return "", false
	})
	return fs, c, forwarded
}

func TestHealthyKeysDoNotWaitBehindDetours(t *testing.T) {
	fs, c, forwarded := lostOwner(t, func(o *Options) { o.RequestTimeout, o.StallTimeout = time.Minute, time.Minute })
	ctx, cancel := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()
	waiting.Go(func() { _, _ = c.Peek(ctx, fs.key(1, 0)) })
	waiting.Go(func() { _ = c.Invalidate(ctx, fs.key(1, 0)) })
	<-forwarded
	<-forwarded
	waiting.Go(func() { _ = c.InvalidateTag(ctx, "tag") })
	<-forwarded
	require.Equal(t, fs.key(0, 0)+" of 0", get(t, c, fs.key(0, 0)))
	require.NoError(t, c.Invalidate(ctx, fs.key(0, 0)))
}

func TestALostOwnerGetsNoMoreDetours(t *testing.T) {
	fs, c, _ := lostOwner(t, func(o *Options) { o.RequestTimeout = time.Second })
	refusedByOwner := func() bool {
		_, err := c.Peek(t.Context(), fs.key(1, 0))
		return errors.As(err, new(*ServerError)) // and not the timeout of a detour
	}
	require.False(t, refusedByOwner())
	require.Eventually(t, refusedByOwner, time.Minute, time.Millisecond)
	require.Positive(t, c.lostFor())

	fs.change(all(0))
	require.Eventually(t, func() bool { return c.lostFor() == 0 }, time.Minute, time.Millisecond, "it notices the takeover without a request")
}

func TestIntentsBeginAnewAfterALongWait(t *testing.T) {
	fs := newFakes(t, 2)
	c := fs.client(func(o *Options) { o.RequestTimeout, o.RetryFor = time.Second, time.Minute })
	takeover := time.Now().Add(1500 * time.Millisecond)
	for i, f := range fs.list {
		fs.serve(i, f, func(query) (string, bool) {
			return "SERVER_ERROR unavailable: it is unknown whether it was done", time.Now().Before(takeover)
		})
	}
	require.NoError(t, c.Update(t.Context(), []string{"k"}, func(_ context.Context, in Intents) error {
		require.WithinRange(t, in.Deadline(), takeover.Add(5*time.Second), time.Now().Add(5*time.Second))
		return nil
	}))
}
