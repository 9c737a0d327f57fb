package client

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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

// TestUnknownClusterLeavesTimeForTheDatabase: a node that hangs still accepts connections.
func TestUnknownClusterLeavesTimeForTheDatabase(t *testing.T) {
	keys := make([]string, 100)
	for i := range keys {
		keys[i] = fmt.Sprint("k", i)
	}
	for name, read := range map[string]func(context.Context, *Client) error{
		"Get": func(ctx context.Context, c *Client) error {
			_, err := c.Get(ctx, "k", func(ctx context.Context, _ string) (Value, error) { return Value{}, ctx.Err() })
			return err
		},
		"GetMulti": func(ctx context.Context, c *Client) error {
			_, err := c.GetMulti(ctx, keys, func(ctx context.Context, _ []string) (map[string]Value, error) {
				select {
				case <-ctx.Done():
				case <-time.After(100 * time.Millisecond):
				}
				return nil, ctx.Err()
			})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.on("lm", silent)
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			defer cancel()
			require.NoError(t, read(ctx, f.client(withChecker)))
		})
	}
}
