package barrier

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// follower confirms barriers after a delay.
type follower struct {
	*Queue
	delay, sent, ofCatalog atomic.Int64
	down                   atomic.Bool
}

func withFollower(t *testing.T, play func(*testing.T, *follower)) {
	bubble.Test(t, func(t *testing.T) {
		f := new(follower)
		f.delay.Store(int64(10 * time.Millisecond))
		c, err := client.New(client.Options{Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		defer c.Close()
		f.Queue = NewQueue(t.Context(), Config{Client: hook.Of(c), Follower: f, WriteWait: 250 * time.Millisecond})
		play(t, f)
	})
}

func (*follower) ExpectBarrier() {}

func (*follower) LongestLag() time.Duration { return time.Hour }

func (f *follower) Barrier(ctx context.Context, catalog bool, _ track.Sender) error {
	f.sent.Add(1)
	select {
	case <-time.After(time.Duration(f.delay.Load())):
	case <-ctx.Done():
	}
	if f.down.Load() {
		return io.EOF
	}
	if catalog {
		f.ofCatalog.Add(1)
	}
	return ctx.Err()
}

// write returns the milliseconds that it has waited.
func (f *follower) write(ctx context.Context) int {
	began := time.Now()
	f.Await(ctx, f.Request(Scope{}), nil)
	return int(time.Since(began).Milliseconds())
}

// Q21: 1 A barrier is sent. 2 W commits, and joins it. 3 The follower confirms it, but has not reached W's commit.
func TestSchedule_Q21_WritesShareOnlyALaterBarrier(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		var writers sync.WaitGroup
		writers.Go(func() { assert.Equal(t, 10, f.write(t.Context())) })
		time.Sleep(4 * time.Millisecond)
		for range 5 {
			writers.Go(func() { assert.Equal(t, 16, f.write(t.Context())) })
		}
		writers.Wait()
		require.EqualValues(t, 2, f.sent.Load())
		require.False(t, f.IsBehind())
	})
}

// Q22: 1 W1's barrier is late. 2 W2 commits, and does not wait. 3 The first barrier succeeds. 4 W2 reads the cache.
func TestSchedule_Q22_LateBarriers(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		f.delay.Store(int64(time.Second))
		require.Equal(t, 250, f.write(t.Context()))
		require.Zero(t, f.write(t.Context()))
		time.Sleep(time.Second)
		require.True(t, f.IsBehind())

		f.delay.Store(int64(10 * time.Millisecond))
		for range 1000 {
			f.write(t.Context())
			time.Sleep(time.Millisecond)
		}
		require.Equal(t, 10, f.write(t.Context()), "that state ends under steady writes")
		require.False(t, f.IsBehind())
	})
}

func TestSchedule_Q22_FailedAndCancelled(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		f.down.Store(true)
		f.Await(t.Context(), f.Request(Scope{Catalog: true}), nil)
		time.Sleep(time.Minute)
		require.True(t, f.IsBehind())
		f.down.Store(false)
		time.Sleep(2 * time.Second)
		require.False(t, f.IsBehind())
		require.EqualValues(t, 1, f.ofCatalog.Load())

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		require.Zero(t, f.write(ended))
		require.True(t, f.IsBehind())
		require.Positive(t, f.write(t.Context()), "other writes still wait")
		require.False(t, f.IsBehind())
	})
}

func TestFailingBarriersEndWithTheBound(t *testing.T) {
	withFollower(t, func(t *testing.T, f *follower) {
		f.down.Store(true)
		f.write(t.Context())
		require.True(t, f.hooks.Unconfirmed.Since(time.Hour))
		time.Sleep(time.Hour + time.Minute)
		require.False(t, f.IsBehind())
		sent := f.sent.Load()
		time.Sleep(time.Hour)
		require.Equal(t, sent, f.sent.Load())
	})
}
