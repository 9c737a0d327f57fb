package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// alone reads one key after another until a caller has read its reply itself, and returns the connection.
func alone(t *testing.T, c *Client) *conn {
	for range 100_000 {
		_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
		require.NoError(t, err)
		on := only(c).shared.leastLoaded()
		on.mu.Lock()
		n := on.mu.alone
		on.mu.Unlock()
		if n > 0 {
			return on
		}
	}
	t.Fatal("the connection's own goroutine reads all replies")
	return nil
}

// TestSlowReplyToLoneCaller: a caller that reads its reply itself notices the end of its context, and
// does not keep others from their replies.
func TestSlowReplyToLoneCaller(t *testing.T) {
	f := newFake(t)
	release := make(chan struct{})
	f.handle(func(q query) (string, bool) {
		if q.key == "slow" {
			<-release
		}
		return echo(q)
	})
	c := f.client(func(o *Options) { o.PoolSize = 1; o.RequestTimeout = time.Minute; o.StallTimeout = time.Minute })
	on := alone(t, c)
	ctx, cancel := context.WithCancel(t.Context())
	slow := make(chan error)
	go func() {
		_, err := c.GetWithLease(ctx, "slow", LeaseOptions{})
		slow <- err
	}()
	require.Eventually(t, func() bool { return on.load() == 1 }, time.Minute, time.Millisecond)
	fast := make(chan error)
	go func() {
		res, err := c.GetWithLease(testCtx(t), "fast", LeaseOptions{})
		if err == nil && string(res.Value) != "value of fast" {
			err = fmt.Errorf("fast has %q", res.Value)
		}
		fast <- err
	}()
	require.Eventually(t, func() bool { return on.load() == 2 }, time.Minute, time.Millisecond)
	cancel()
	require.ErrorIs(t, <-slow, context.Canceled)
	close(release)
	require.NoError(t, <-fast)
	require.Equal(t, uint64(1), c.Stats().Dials)
}

// TestClosedConnectionOfLoneCaller: while no caller reads, the connection's own goroutine notices that the
// server has closed the connection.
func TestClosedConnectionOfLoneCaller(t *testing.T) {
	f := newFake(t)
	f.handle(echo)
	c := f.client(func(o *Options) { o.PoolSize = 1 })
	on := alone(t, c)
	f.hangUpAll()
	require.Eventually(t, func() bool { return !on.alive() }, time.Minute, time.Millisecond)
	_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
	require.NoError(t, err)
}

// TestConnectionBreaksInBatch: the replies that have arrived count.
func TestConnectionBreaksInBatch(t *testing.T) {
	f := newFake(t)
	f.handle(func(q query) (string, bool) {
		if q.key == "c" {
			return hangUp, true
		}
		return echo(q)
	})
	c := f.client(func(o *Options) { o.RequireCache = true })
	out, err := c.GetMulti(testCtx(t), []string{"a", "b", "c", "d"}, nil)
	require.ErrorIs(t, err, ErrUnavailable)
	require.Equal(t, "value of a", string(out["a"].Value.Data))
	require.Equal(t, "value of b", string(out["b"].Value.Data))
	require.ErrorIs(t, out["c"].Err, ErrUnavailable)
	require.ErrorIs(t, out["d"].Err, ErrUnavailable)
}

// TestValuesOfBatchAreSeparate: the values of a GetMulti share memory, and a caller may still append to one.
func TestValuesOfBatchAreSeparate(t *testing.T) {
	f := newFake(t)
	f.handle(echo)
	out, err := f.client().GetMulti(testCtx(t), []string{"a", "b", "c"}, nil)
	require.NoError(t, err)
	_ = append(out["a"].Value.Data, "and more"...)
	require.Equal(t, "value of b", string(out["b"].Value.Data))
	require.Equal(t, "value of c", string(out["c"].Value.Data))
}

// TestRandomTraffic: callers come one at a time and in crowds, leave early, and meet slow replies and
// closed connections. Every read ends, with its own value or an error.
func TestRandomTraffic(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 1))
	roll := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
	f := newFake(t)
	f.handle(func(q query) (string, bool) {
		switch roll(300) {
		case 0:
			return hangUp, true
		case 1, 2:
			time.Sleep(time.Duration(roll(15)) * time.Millisecond)
		}
		return echo(q)
	})
	c := f.client(func(o *Options) { o.PoolSize = 2; o.RequireCache = true; o.MapEvery = time.Hour })
	check := func(ctx context.Context, key string, value []byte, err error) {
		if err == nil && string(value) != "value of "+key {
			t.Errorf("%s has %q", key, value)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrClosed) {
			t.Errorf("%s: %v", key, err)
		}
	}
	read := func(name string) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if roll(5) == 0 {
			time.AfterFunc(time.Duration(roll(400))*time.Microsecond, cancel)
		}
		if roll(4) > 0 {
			v, err := c.Get(ctx, name, nil)
			check(ctx, name, v.Data, err)
			return
		}
		keys := make([]string, 1+roll(40))
		for i := range keys {
			keys[i] = fmt.Sprint(name, "/", i)
		}
		out, _ := c.GetMulti(ctx, keys, nil)
		for _, key := range keys {
			check(ctx, key, out[key].Value.Data, out[key].Err)
		}
	}
	for round := range 60 {
		for i := range roll(40) {
			read(fmt.Sprint("alone:", round, ":", i))
		}
		var crowd sync.WaitGroup
		for g := range roll(20) {
			crowd.Go(func() {
				for i := range 10 {
					read(fmt.Sprint("crowd:", round, ":", g, ":", i))
				}
			})
		}
		if round < 59 {
			crowd.Wait()
			continue
		}
		require.NoError(t, c.Close()) // while the last crowd reads
		crowd.Wait()
	}
	require.Positive(t, c.Stats().Hits)
}
