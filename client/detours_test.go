package client

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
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
	require.Positive(t, c.router.Status().LostFor)

	fs.change(all(0))
	require.Eventually(t, func() bool { return c.router.Status().LostFor == 0 }, time.Minute, time.Millisecond, "it notices the takeover without a request")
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

// takeoverDuringDetour begins an intent on a key of the second of three nodes, which must be out of service. While another node has the request,
// the client learns that the first node owns all shards. The detour gets its reply, with token 1, when reply is called.
func takeoverDuringDetour(t *testing.T, fs *fakes, c *Client) (begun <-chan Intent, reply func()) {
	forwarded, result := make(chan struct{}, 2), make(chan Intent, 1)
	held, reply := context.WithCancel(t.Context())
	for _, i := range []int{0, 2} {
		fs.serve(i, fs.list[i], func(q query) (string, bool) {
			if q.verb != "lw" || q.has("n") {
				return "", false
			}
			forwarded <- struct{}{}
			<-held.Done()
			return "HD L1 e60000", true
		})
	}
	go func() {
		in, err := c.BeginIntent(t.Context(), fs.key(1, 0), IntentOptions{Length: time.Minute})
		assert.NoError(t, err)
		result <- in
	}()
	<-forwarded
	fs.change(all(0))
	c.router.RefreshSoon()
	require.Eventually(t, func() bool { return c.router.Status().MapVersion == 2 }, time.Minute, time.Millisecond)
	return result, reply
}

func TestDetoursAtATakeover(t *testing.T) {
	var hung sync.Map // addresses
	start := func(t *testing.T) (*fakes, *Client) {
		fs := newFakes(t, 3)
		c := fs.client(func(o *Options) {
			o.RequestTimeout, o.StallTimeout, o.RetryFor = time.Minute, time.Minute, time.Minute
			o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if _, hangs := hung.Load(addr); hangs {
					<-ctx.Done()
				}
				return new(net.Dialer).DialContext(ctx, "tcp", addr)
			}
		})
		get(t, c, fs.key(1, 0))
		return fs, c
	}
	t.Run("they get their replies if the owner has stopped", func(t *testing.T) {
		fs, c := start(t)
		fs.list[1].stop()
		begun, reply := takeoverDuringDetour(t, fs, c)
		time.AfterFunc(100*time.Millisecond, reply) // time for a wrong repetition
		require.EqualValues(t, 1, (<-begun).Token)
	})
	t.Run("they are repeated if the owner hangs", func(t *testing.T) {
		fs, c := start(t)
		fs.list[1].handle(func(query) (string, bool) {
			<-t.Context().Done()
			return "", false
		})
		key := fs.key(1, 0)
		hung.Store(c.router.Owner([]byte(key)).Reads.Addr, true)
		require.Eventually(t, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			defer cancel()
			_, err := c.Peek(ctx, key)
			return err != nil && c.router.Owner([]byte(key)).InTrouble
		}, time.Minute, time.Millisecond)
		require.Eventually(t, func() bool { return c.router.Owner([]byte(key)).Silent }, time.Minute, time.Millisecond)
		begun, _ := takeoverDuringDetour(t, fs, c)
		require.EqualValues(t, 77, (<-begun).Token)
	})
}

func TestANodeHangsFromATimeoutUntilItsNextReply(t *testing.T) {
	fs := newFakes(t, 2)
	c := fs.client()
	key := fs.key(1, 0)
	get(t, c, key)
	paused, resume := context.WithCancel(t.Context())
	defer resume()
	fs.list[1].handle(func(query) (string, bool) {
		<-paused.Done()
		return "", false
	})
	hangs := func() bool { return c.router.Owner([]byte(key)).Hangs }
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := c.Peek(ctx, key)
		return err != nil && hangs()
	}, time.Minute, time.Millisecond)
	fs.serve(1, fs.list[1], nil)
	resume()
	require.Eventually(t, func() bool { return !hangs() }, time.Minute, time.Millisecond)
}
