package client

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// withChecker makes each read need the cluster of its connection.
func withChecker(o *Options) { o.Fencer, o.RequestTimeout = new(checker), time.Minute }

func TestReadersShareTheRequestForTheCluster(t *testing.T) {
	f := newFake(t)
	f.on("lg", va("cached", "f0"))
	release := make(chan struct{})
	f.handle(func(query) (string, bool) {
		<-release
		return "", false
	})
	c := f.client(withChecker)

	// The reader that has begun the request leaves before its reply.
	ctx, leave := context.WithCancel(t.Context())
	left := make(chan error)
	go func() {
		_, err := c.Get(ctx, "k", new(loads).load)
		left <- err
	}()
	f.eventually("lm", 1)
	leave()
	assert.ErrorIs(t, <-left, context.Canceled)

	var readers sync.WaitGroup
	for range 50 {
		readers.Go(func() {
			v, err := c.Get(testCtx(t), "k", new(loads).load)
			assert.NoError(t, err)
			assert.Equal(t, "cached", string(v.Data))
		})
	}
	close(release)
	readers.Wait()
	require.Len(t, f.seen("lm"), 1)
}

func TestFailedRequestForTheClusterIsRepeated(t *testing.T) {
	f := newFake(t)
	f.on("lg", va("cached", "f0"))
	f.on("lm", "SERVER_ERROR busy", va(mapJSON, "m1"))
	c := f.client(withChecker)
	_, err := c.Peek(testCtx(t), "k")
	require.ErrorContains(t, err, "busy")
	require.Equal(t, "cached", get(t, c, "k"))
}

// hungOnNewConnections returns a client whose node has replied before, and now only accepts connections.
func hungOnNewConnections(t *testing.T) *Client {
	f := newFake(t)
	f.on("lg", va("cached", "f0"))
	c := f.client(withChecker)
	require.Equal(t, "cached", get(t, c, "k"))
	f.on("lm", silent)
	only(c).Reads.Abort(io.EOF)
	return c
}

func TestUnknownClusterLeavesTimeForTheDatabase(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	const timeout = 8 * time.Second
	keys := make([]string, 100)
	for i := range keys {
		keys[i] = fmt.Sprint("k", i)
	}
	for name, read := range map[string]func(ctx context.Context, c *Client, loading func()) error{
		"Get": func(ctx context.Context, c *Client, loading func()) error {
			_, err := c.Get(ctx, "k", func(context.Context, string) (Value, error) {
				loading()
				return Value{}, nil
			})
			return err
		},
		"GetMulti": func(ctx context.Context, c *Client, loading func()) error {
			_, err := c.GetMulti(ctx, keys, func(context.Context, []string) (map[string]Value, error) {
				loading()
				return nil, nil
			})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := hungOnNewConnections(t)
			end := time.Now().Add(timeout)
			ctx, cancel := context.WithDeadline(t.Context(), end)
			defer cancel()
			var left time.Duration
			require.NoError(t, read(ctx, c, func() { left = time.Until(end) }))
			require.Greater(t, left, timeout/4, "a second wait would take half of the rest")
		})
	}
}

// Peek has no use for the rest of its time, and an early error would pass for an unknown database.
func TestPeekWaitsForTheClusterUntilItsDeadline(t *testing.T) {
	c := hungOnNewConnections(t)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := c.Peek(ctx, "k")
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Error(t, ctx.Err())
}
