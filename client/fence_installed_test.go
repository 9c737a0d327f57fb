package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// checker is a Fencer whose fence may be missing.
type checker struct {
	missing atomic.Bool
	asked   atomic.Int32
	last    atomic.Pointer[string]
}

func (*checker) Fence(context.Context, string, uint32, uint64) error { return nil }

func (k *checker) Installed(_ context.Context, cluster string, shards uint32) error {
	k.asked.Add(1)
	id := fmt.Sprint(cluster, " with ", shards)
	k.last.Store(&id)
	if k.missing.Load() {
		return errors.New("no rows")
	}
	return nil
}

// TestFenceIsAskedForOnce: by the first of many readers; and again for another cluster.
func TestFenceIsAskedForOnce(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	tokens(f, "5000")
	fence := new(checker)
	c := f.client(func(o *Options) { o.Fencer = fence })
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			v, err := c.Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("v")}}).load)
			if err != nil || !v.Cached {
				t.Error(v, err)
			}
		})
	}
	wg.Wait()
	require.NoError(t, c.Update(testCtx(t), []string{"k"}, func(context.Context, Intents) error { return nil }))
	require.Equal(t, int32(1), fence.asked.Load())
	require.Equal(t, "c1 with 16", *fence.last.Load())
}

// TestNothingIsCachedWithoutFence: reads get hits and load, but no leases; updates fail and name the command.
func TestNothingIsCachedWithoutFence(t *testing.T) {
	f := newFake(t)
	f.handle(func(q query) (string, bool) {
		switch {
		case q.verb == "lg" && q.key == "hit":
			return va("cached", "f0"), true
		case q.verb == "lg" && q.has("p"):
			return "EN", true
		}
		return "LE L7 e10000", q.verb == "lg"
	})
	f.on("lw", "HD L8 e5000")
	fence := new(checker)
	fence.missing.Store(true)
	var log lines
	c := f.client(func(o *Options) { o.Fencer, o.Logger = fence, slog.New(slog.NewTextHandler(&log, nil)) })
	value := Value{Data: []byte("v")}
	for range 100 {
		v, err := c.Get(testCtx(t), "k", (&loads{value: value}).load)
		require.NoError(t, err)
		require.Equal(t, value, v)
	}
	out, err := c.GetMulti(testCtx(t), []string{"a", "hit"}, func(_ context.Context, keys []string) (map[string]Value, error) {
		require.Equal(t, []string{"a"}, keys)
		return map[string]Value{"a": value}, nil
	})
	require.NoError(t, err)
	require.False(t, out["a"].Value.Cached)
	require.Equal(t, "cached", get(t, c, "hit"))
	require.Empty(t, f.seen("ls"))
	require.Less(t, fence.asked.Load(), int32(50), "not by each reader")

	err = c.Update(testCtx(t), []string{"k"}, nil)
	require.ErrorIs(t, err, ErrIntentUnavailable)
	require.ErrorContains(t, err, "c1")
	require.ErrorContains(t, err, "leasectl fence install --retire OLD-CLUSTER-ID")
	require.Empty(t, f.seen("lw"))
	require.Equal(t, 1, log.count("until the fence is installed"))
	require.NoError(t, c.Invalidate(testCtx(t), "k"), "an invalidation needs no fence")

	fence.missing.Store(false)
	require.Eventually(t, func() bool {
		v, err := c.Get(testCtx(t), "k", (&loads{value: value}).load)
		return err == nil && v.Cached
	}, time.Minute, 10*time.Millisecond)
	require.NoError(t, c.Update(testCtx(t), []string{"k"}, func(context.Context, Intents) error { return nil }))
	require.Equal(t, 1, log.count("the cache is used again"))
}

// slowChecker answers with what it receives.
type slowChecker struct {
	checker
	answers chan error
}

func (k *slowChecker) Installed(ctx context.Context, _ string, _ uint32) error {
	select {
	case err := <-k.answers:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TestHitsWaitForTheFirstAnswer: the cluster may be retired. Once the database has answered, its outage changes nothing.
func TestHitsWaitForTheFirstAnswer(t *testing.T) {
	f := newFake(t)
	f.on("lg", va("cached", "f0"))
	fence := &slowChecker{answers: make(chan error, 1)}
	c := f.client(func(o *Options) { o.Fencer, o.RequestTimeout = fence, time.Minute })
	short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := c.Peek(short, "k")
	require.Error(t, err)
	require.Empty(t, f.seen("lg"))

	fence.answers <- nil
	require.Equal(t, "cached", get(t, c, "k"))
	c.fences.AgeAnswer(time.Minute)
	fence.answers <- context.DeadlineExceeded
	require.Equal(t, "cached", get(t, c, "k"))
	require.Empty(t, fence.answers)
}

// hangingChecker blocks in its first calls of Installed until their context ends.
type hangingChecker struct {
	checker
	hangs  int32  // the number of calls that block
	onHang func() // called before a call blocks
}

func (k *hangingChecker) Installed(ctx context.Context, _ string, _ uint32) error {
	if k.asked.Add(1) > k.hangs {
		return nil
	}
	k.onHang()
	<-ctx.Done()
	return ctx.Err()
}

// An update that finds a check of the fence under way must not inherit its timeout. If the
// database stays silent, the update fails after one check of its own.
func TestUpdateOutlastsAnEarlierCheckOfTheFence(t *testing.T) {
	for name, tt := range map[string]struct {
		hangs int32
		want  error
	}{
		"the database answers again": {hangs: 1},
		"the database stays silent":  {hangs: math.MaxInt32, want: ErrIntentUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			tokens(f, "60000")
			abandoned, abandon := context.WithCancel(t.Context())
			fence := &hangingChecker{hangs: tt.hangs, onHang: abandon}
			c := f.client(func(o *Options) {
				o.Fencer, o.RequestTimeout, o.RetryFor, o.Intent = fence, time.Second, time.Minute, time.Minute
			})
			write := func(context.Context, Intents) error { return nil }

			require.ErrorIs(t, c.Update(abandoned, []string{"k"}, write), context.Canceled)
			require.ErrorIs(t, c.Update(t.Context(), []string{"k"}, write), tt.want)
			require.Equal(t, int32(2), fence.asked.Load())
		})
	}
}
